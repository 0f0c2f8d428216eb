package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
)

const (
	// uploadPartBytes is the part size of a multipart upload. S3 accepts 10,000 parts.
	uploadPartBytes = 8 << 20
	// maxAttempts bounds the attempts at one request, and the attempts to resume a download that
	// makes no progress.
	maxAttempts = 3
)

// bucket is a store in an S3-compatible service.
type bucket struct {
	name   string
	prefix string // empty, or ends with a slash
	client *minio.Client
	// unsignedPayload is set when requests are signed again, which would break chunk signatures.
	unsignedPayload bool
}

// openBucket takes BUCKET/PREFIX. All other settings come from the environment.
func openBucket(location string, timeout time.Duration) (Store, error) {
	name, prefix, _ := strings.Cut(location, "/")
	if name == "" {
		return nil, errors.New("s3:// names no bucket: want s3://BUCKET/PREFIX")
	}
	b := &bucket{name: name}
	switch prefix = path.Clean(strings.Trim(prefix, "/")); {
	case prefix == ".." || strings.HasPrefix(prefix, "../"):
		return nil, fmt.Errorf("the prefix of s3://%s leads out of the bucket: want s3://BUCKET/PREFIX", location)
	case prefix != ".":
		b.prefix = prefix + "/"
	}
	if err := b.connect(timeout); err != nil {
		return nil, fmt.Errorf("%s: %w", b, err)
	}
	return b, nil
}

func (b *bucket) String() string { return "s3://" + path.Join(b.name, b.prefix) }

// wrap adds the store and the object to an error.
func (b *bucket) wrap(name string, err error) error {
	if err == nil {
		return nil
	}
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		err = fs.ErrNotExist
	}
	return fmt.Errorf("%s/%s: %w", b, name, err)
}

func (b *bucket) Put(ctx context.Context, name string, r io.Reader) error {
	var head bytes.Buffer
	size, err := io.CopyN(&head, r, uploadPartBytes)
	switch {
	case errors.Is(err, io.EOF):
		r = bytes.NewReader(head.Bytes()) // the client retries only a body that can seek
	case err != nil:
		return b.wrap(name, err)
	default:
		r, size = io.MultiReader(&head, r), -1
	}
	contentType := "application/gzip"
	if _, label := splitName(name); label != "" {
		contentType = "application/octet-stream"
	}
	_, err = b.client.PutObject(ctx, b.name, b.prefix+name, r, size, minio.PutObjectOptions{
		PartSize: uploadPartBytes, ContentType: contentType, DisableContentSha256: b.unsignedPayload,
		SendContentMd5: true, // buckets with Object Lock require a checksum
	})
	return b.wrap(name, err)
}

func (b *bucket) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	// Core sends one GET. The other client sends a HEAD first, and the object may change in between.
	get := func(o minio.GetObjectOptions) (io.ReadCloser, minio.ObjectInfo, error) {
		body, info, _, err := minio.Core{Client: b.client}.GetObject(ctx, b.name, b.prefix+name, o)
		return body, info, b.wrap(name, err)
	}
	body, info, err := get(minio.GetObjectOptions{})
	if err != nil {
		return nil, err
	}
	return &download{get: get, body: body, etag: info.ETag, size: info.Size}, nil
}

// download reads an object, and resumes with a range request when the connection fails.
type download struct {
	get          func(minio.GetObjectOptions) (io.ReadCloser, minio.ObjectInfo, error)
	body         io.ReadCloser
	etag         string
	size, offset int64
	failures     int // since the last progress
}

func (d *download) Read(p []byte) (int, error) {
	for {
		n, err := d.body.Read(p)
		if d.offset += int64(n); n > 0 {
			d.failures = 0
			return n, nil // the body repeats its error in the next call
		}
		if err == nil || errors.Is(err, io.EOF) {
			return 0, err
		}
		if d.failures++; d.failures >= maxAttempts {
			return 0, fmt.Errorf("the download stopped after %d of %d bytes: %w", d.offset, d.size, err)
		}
		if err := d.resume(); err != nil {
			return 0, err
		}
	}
}

func (d *download) resume() error {
	var o minio.GetObjectOptions
	o.Set("Range", fmt.Sprintf("bytes=%d-", d.offset))
	body, info, err := d.get(o)
	if err != nil {
		return err
	}
	_ = d.body.Close() // it has already failed
	d.body = body
	if info.ETag != d.etag || info.Size != d.size-d.offset {
		d.failures = maxAttempts
		return errors.Join(errors.New("the download cannot be resumed: the object has changed, or the store ignores ranges"), body.Close())
	}
	return nil
}

func (d *download) Close() error { return d.body.Close() }

func (b *bucket) List(ctx context.Context, prefix string) ([]Object, error) {
	var objects []Object
	for o := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix + prefix, Recursive: true}) {
		if o.Err != nil {
			return nil, fmt.Errorf("%s: %w", b, o.Err)
		}
		objects = append(objects, Object{Name: strings.TrimPrefix(o.Key, b.prefix), Size: o.Size})
	}
	return objects, ctx.Err()
}

func (b *bucket) Delete(ctx context.Context, name string) error {
	return b.wrap(name, b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{}))
}
