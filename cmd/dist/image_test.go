package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
	"strings"
	"testing"
)

// untar returns the contents and the headers of a tar file by name.
func untar(archive []byte) (map[string][]byte, map[string]*tar.Header) {
	files, heads := map[string][]byte{}, map[string]*tar.Header{}
	for r := tar.NewReader(bytes.NewReader(archive)); ; {
		head, err := r.Next()
		if err == io.EOF {
			return files, heads
		}
		heads[head.Name] = must(head, err)
		files[head.Name] = must(io.ReadAll(r))
	}
}

func gunzip(content []byte) []byte {
	return must(io.ReadAll(must(gzip.NewReader(bytes.NewReader(content)))))
}

func decode[T any](content []byte) (v T) {
	err := json.Unmarshal(content, &v)
	return must(v, err)
}

type descriptor struct {
	Digest      string
	Size        int
	Annotations map[string]string
	Platform    struct{ Architecture string }
}

func TestImageHasOneVerifiableManifestForEachArchitecture(t *testing.T) {
	enterModule(t)
	binaries := []binary{{"linux", "amd64", []byte("for amd64")}, {"linux", "arm64", []byte("for arm64")}}
	r := release{version: "1.2.3+dev.abc"}
	archive := must(r.image(binaries))[0].content
	if !bytes.Equal(archive, must(r.image(binaries))[0].content) {
		t.Error("two builds differ")
	}
	files, _ := untar(archive)
	blob := func(d descriptor) []byte {
		content := files["blobs/"+strings.Replace(d.Digest, ":", "/", 1)]
		if digestOf(content) != d.Digest || len(content) != d.Size {
			t.Fatalf("no blob matches %+v", d)
		}
		return content
	}
	type index struct{ Manifests []descriptor }
	tagged := decode[index](files["index.json"]).Manifests[0]
	if got, want := tagged.Annotations["org.opencontainers.image.ref.name"], "1.2.3_dev.abc"; got != want {
		t.Errorf("got the tag %s, want %s", got, want)
	}
	manifests := decode[index](blob(tagged)).Manifests
	if len(manifests) != 2 {
		t.Fatalf("got %d manifests, want 2", len(manifests))
	}
	for _, d := range manifests {
		manifest := decode[struct {
			Config descriptor
			Layers []descriptor
		}](blob(d))
		layer := gunzip(blob(manifest.Layers[0]))
		if config := blob(manifest.Config); !bytes.Contains(config, []byte(digestOf(layer))) {
			t.Errorf("the configuration does not name the layer: %s", config)
		}
		root, heads := untar(layer)
		if got, want := string(root["usr/local/bin/pawl"]), "for "+d.Platform.Architecture; got != want {
			t.Errorf("got the binary %q, want %q", got, want)
		}
		if data, tmp := heads["data/"], heads["tmp/"]; data.Uid != 65532 || data.Mode != 0o770 || tmp.Mode != 0o1777 {
			t.Errorf("got %+v and %+v, want writable directories", data, tmp)
		}
	}
}
