package store

import (
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/builtin/servertest"
	"github.com/pawlhq/pawl/internal/ports"
)

func TestSeaweedFSAcceptsTheSignatures(t *testing.T) {
	addrs, err := ports.Free(servertest.SeaweedFSPorts)
	if err != nil {
		t.Fatal(err)
	}
	setEnv(t)
	servertest.SeaweedFS(t, addrs, "backups")
	checkContract(t, open(t, "s3://backups/a b+ü//c", Options{}))

	t.Run("endpoint with a path", func(t *testing.T) {
		proxy := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "http", Host: addrs[0]})
			r.Out.Host = r.In.Host
			r.Out.Header.Set("X-Forwarded-Prefix", "/storage") // SeaweedFS includes it in the signature
		}}
		t.Setenv("AWS_ENDPOINT_URL", serve(t, http.StripPrefix("/storage", proxy).ServeHTTP)+"/storage")
		checkContract(t, open(t, "s3://backups/proxied", Options{}))
	})

	key, secret := os.Getenv("AWS_ACCESS_KEY_ID"), os.Getenv("AWS_SECRET_ACCESS_KEY")
	setEnv(t, "AWS_ENDPOINT_URL=http://"+addrs[0])
	file, profile := os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), "[default]\naws_access_key_id = "+key+"\naws_secret_access_key = "
	writeFile(t, file, profile+"outdated")
	s := open(t, "s3://backups", Options{})
	wantError(t, s.Put(t.Context(), one+"a", strings.NewReader("a")), "signature")
	writeFile(t, file, profile+secret)
	if err := s.Put(t.Context(), one+"a", strings.NewReader("a")); err != nil {
		t.Errorf("after the secret was rotated: %v", err)
	}
}
