package store

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"path"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

const (
	// partBytes is what is sent at once of an object whose size is not known before; a store takes
	// 10,000 parts of it.
	partBytes = 8 << 20
	// tries bounds the attempts at one request. Who keeps a place up to date comes again anyway.
	tries = 3
	// anyRegion is what stores take that have none.
	anyRegion = "us-east-1"
)

// bucket is a place in a store that speaks S3.
type bucket struct {
	name, prefix string
	client       *minio.Client
}

// openBucket takes BUCKET/PREFIX, and all else from the variables that AWS's own tools read. It
// asks no service for credentials.
func openBucket(text string, env func(string) string) (Store, error) {
	name, prefix, _ := strings.Cut(text, "/")
	b := &bucket{name: name, prefix: strings.Trim(prefix, "/")}
	if name == "" {
		return nil, errors.New("s3:// names no bucket: want s3://BUCKET/PREFIX")
	}
	key, secret := env("AWS_ACCESS_KEY_ID"), env("AWS_SECRET_ACCESS_KEY")
	if key == "" || secret == "" {
		return nil, fmt.Errorf("%s needs credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", b)
	}
	region := cmp.Or(env("AWS_REGION"), env("AWS_DEFAULT_REGION"), anyRegion)
	at := cmp.Or(env("AWS_ENDPOINT_URL_S3"), env("AWS_ENDPOINT_URL"), "https://s3."+region+".amazonaws.com")
	u, err := url.Parse(at)
	if err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http" || strings.Trim(u.Path, "/") != "" {
		return nil, fmt.Errorf("AWS_ENDPOINT_URL is %q: want https://HOST:PORT", at)
	}
	b.client, err = minio.New(u.Host, &minio.Options{
		Creds: credentials.NewStaticV4(key, secret, env("AWS_SESSION_TOKEN")), Secure: u.Scheme == "https", Region: region, MaxRetries: tries,
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", b, err)
	}
	return b, nil
}

func (b *bucket) String() string { return "s3://" + path.Join(b.name, b.prefix) }

func (b *bucket) key(name string) string { return path.Join(b.prefix, name) }

// named says which object of which place an error is of.
func (b *bucket) named(name string, err error) error {
	if err == nil {
		return nil
	}
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		err = fs.ErrNotExist
	}
	return fmt.Errorf("%s/%s: %w", b, name, err)
}

func (b *bucket) Put(ctx context.Context, name string, r io.Reader) error {
	var first bytes.Buffer
	size, err := io.CopyN(&first, r, partBytes)
	switch {
	case errors.Is(err, io.EOF): // one request does
		r = &first
	case err != nil:
		return b.named(name, err)
	default:
		r, size = io.MultiReader(&first, r), -1
	}
	_, err = b.client.PutObject(ctx, b.name, b.key(name), r, size, minio.PutObjectOptions{PartSize: partBytes, ContentType: "application/gzip"})
	return b.named(name, err)
}

func (b *bucket) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	o, err := b.client.GetObject(ctx, b.name, b.key(name), minio.GetObjectOptions{})
	if err != nil {
		return nil, b.named(name, err)
	}
	if _, err := o.Stat(); err != nil { // nothing was asked before
		return nil, errors.Join(b.named(name, err), o.Close())
	}
	return o, nil
}

func (b *bucket) List(ctx context.Context, prefix string) ([]Object, error) {
	ctx, cancel := context.WithCancel(ctx) // ends the list when it is given up
	defer cancel()
	below := b.prefix
	if below != "" {
		below += "/"
	}
	var out []Object
	for o := range b.client.ListObjects(ctx, b.name, minio.ListObjectsOptions{Prefix: below + prefix, Recursive: true}) {
		if o.Err != nil {
			return nil, fmt.Errorf("%s: %w", b, o.Err)
		}
		out = append(out, Object{Name: strings.TrimPrefix(o.Key, below), Size: o.Size})
	}
	return out, ctx.Err()
}

func (b *bucket) Delete(ctx context.Context, name string) error {
	return b.named(name, b.client.RemoveObject(ctx, b.name, b.key(name), minio.RemoveObjectOptions{}))
}
