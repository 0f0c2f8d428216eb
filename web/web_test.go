package web

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func get(path string, header http.Header) *httptest.ResponseRecorder {
	mux, w, r := http.NewServeMux(), httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, path, nil)
	Mount(mux.Handle)
	r.Header = header
	mux.ServeHTTP(w, r)
	return w
}

func read(t *testing.T, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestDistIsBuiltFromTheSources(t *testing.T) {
	names := []string{"index.html", "package-lock.json", "vite.config.ts"}
	for _, folder := range []string{"public", "src"} {
		err := fs.WalkDir(os.DirFS("."), folder, func(name string, d fs.DirEntry, err error) error {
			if err == nil && !d.IsDir() && !strings.Contains(name, "/.") && name != "src/api/types.ts" {
				names = append(names, name)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	slices.Sort(names)
	var want strings.Builder
	for _, name := range names {
		fmt.Fprintf(&want, "%x  %s\n", sha256.Sum256(read(t, name)), name)
	}
	if diff := cmp.Diff(string(read(t, "dist/SOURCES")), want.String()); diff != "" {
		t.Errorf("dist is stale, run make console:\n%s", diff)
	}
}

func TestFirstPageIsSmall(t *testing.T) {
	paths := []string{"/"}
	for _, found := range regexp.MustCompile(`<(?:script|link) [^>]*(?:src|href)="([^"]+)"`).FindAllStringSubmatch(get("/", nil).Body.String(), -1) {
		paths = append(paths, found[1])
	}
	size := 0
	for _, path := range paths {
		packed := get(path, http.Header{"Accept-Encoding": {"gzip, br"}}).Body
		size += packed.Len()
		z, err := gzip.NewReader(packed)
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		if plain, err := io.ReadAll(z); err != nil || !bytes.Equal(plain, get(path, nil).Body.Bytes()) {
			t.Errorf("%s is another file when it is compressed, %v", path, err)
		}
	}
	t.Logf("%d bytes", size)
	if len(paths) != 4 || size > 60_000 {
		t.Errorf("got %d bytes in %v, want at most 60,000 in page, icon, script and style", size, paths)
	}
}

func TestAddressesOfTheConsoleAreServedAndNoOthers(t *testing.T) {
	routes := regexp.MustCompile(`case '([\w-]+)':`).FindAllSubmatch(read(t, "src/routes.tsx"), -1)
	if len(routes) != len(sections) {
		t.Errorf("got %d sections, want the %d of routes.tsx", len(sections), len(routes))
	}
	for _, route := range routes {
		for _, rest := range []string{"", "/a%2Fb/2"} {
			path := "/" + string(route[1]) + rest
			if w := get(path, nil); w.Code != http.StatusOK || w.Header().Get("Content-Security-Policy") != policy {
				t.Errorf("%s: got %d and %v, want the page with its policy", path, w.Code, w.Header())
			}
		}
	}
	for _, path := range []string{"/workflow/1", "/assets/", "/SOURCES"} {
		if w := get(path, nil); w.Code != http.StatusNotFound {
			t.Errorf("%s: got %d, want 404", path, w.Code)
		}
	}
}

func TestPagesHaveSecurityHeaders(t *testing.T) {
	for _, path := range []string{"/", "/login", "/access/roles", "/assets/access.js"} {
		h := get(path, nil).Header()
		for _, directive := range []string{"default-src 'none';", "script-src 'self';", "connect-src 'self';", "frame-ancestors 'none';"} {
			if got := h.Get("Content-Security-Policy"); !strings.Contains(got, directive) {
				t.Errorf("%s: got the policy %q, want one with %q", path, got, directive)
			}
		}
		for name, want := range map[string]string{"X-Content-Type-Options": "nosniff", "Referrer-Policy": "same-origin"} {
			if got := h.Get(name); got != want {
				t.Errorf("%s: got %s %q, want %q", path, name, got, want)
			}
		}
	}
}

func TestEveryBuiltAssetIsServed(t *testing.T) {
	assets, err := dist.ReadDir("dist/assets")
	if err != nil {
		t.Fatal(err)
	}
	for _, asset := range assets {
		if w := get("/assets/"+asset.Name(), nil); w.Code != http.StatusOK {
			t.Errorf("%s: got %d, want 200", asset.Name(), w.Code)
		}
	}
}

func TestFileThatABrowserHasIsNotSentAgain(t *testing.T) {
	has := http.Header{"If-None-Match": {get("/assets/console.js", nil).Header().Get("ETag")}}
	if same, other := get("/assets/console.js", has).Code, get("/assets/console.css", has).Code; same != http.StatusNotModified || other != http.StatusOK {
		t.Errorf("got %d for the same file and %d for another, want 304 and 200", same, other)
	}
}
