package main

import (
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"strings"
)

const (
	indexType    = "application/vnd.oci.image.index.v1+json"
	manifestType = "application/vnd.oci.image.manifest.v1+json"
	configType   = "application/vnd.oci.image.config.v1+json"
	layerType    = "application/vnd.oci.image.layer.v1.tar+gzip"

	// imageUser is the conventional id of the unprivileged user in images without a distribution.
	imageUser = 65532

	summary = "Durable execution server"
	license = "Apache-2.0"
	website = "https://github.com/pawlhq/pawl"
)

// object is a JSON object. Its keys are encoded in sorted order, so the encoding is reproducible.
type object = map[string]any

// layout collects the files of an OCI image layout.
type layout struct{ files []member }

// image returns a tar file with an OCI image layout. Its only tag names an index with one image for each binary.
// The Dockerfile must produce the same files and settings.
func (r release) image(binaries []binary) ([]member, error) {
	l := layout{files: []member{
		{"oci-layout", 0o644, []byte(`{"imageLayoutVersion":"1.0.0"}`)},
		{"blobs/", fs.ModeDir | 0o755, nil},
		{"blobs/sha256/", fs.ModeDir | 0o755, nil},
	}}
	var manifests []object
	for _, b := range binaries {
		layer, err := imageLayer(b.content)
		if err != nil {
			return nil, err
		}
		manifest := l.add(manifestType, encode(object{
			"schemaVersion": 2,
			"mediaType":     manifestType,
			"config":        l.add(configType, encode(r.imageConfig(b, layer))),
			"layers":        []object{l.add(layerType, compress(layer, gzip.DefaultCompression))},
		}))
		manifest["platform"] = object{"os": b.system, "architecture": b.arch}
		manifests = append(manifests, manifest)
	}
	tagged := l.add(indexType, encodeIndex(manifests...))
	// A tag cannot contain the plus sign of a development version. Helm uses the same replacement.
	tagged["annotations"] = object{"org.opencontainers.image.ref.name": strings.ReplaceAll(r.version, "+", "_")}
	archive, err := tarOf(append(l.files, member{"index.json", 0o644, encodeIndex(tagged)}), nil)
	return []member{{"pawl_" + r.version + "_image.tar", 0o644, archive}}, err
}

// add stores a blob and returns its descriptor.
func (l *layout) add(mediaType string, content []byte) object {
	l.files = append(l.files, member{fmt.Sprintf("blobs/sha256/%x", sha256.Sum256(content)), 0o644, content})
	return object{"mediaType": mediaType, "digest": digestOf(content), "size": len(content)}
}

func (r release) imageConfig(b binary, layer []byte) object {
	return object{
		"created":      packed,
		"os":           b.system,
		"architecture": b.arch,
		"rootfs":       object{"type": "layers", "diff_ids": []string{digestOf(layer)}},
		"history":      []object{{"created": packed, "created_by": "make dist"}},
		"config": object{
			"User":         fmt.Sprintf("%d:%d", imageUser, imageUser),
			"Entrypoint":   []string{"pawl"},
			"Cmd":          []string{"server"},
			"Env":          []string{"PATH=/usr/local/bin", "PAWL_DATA=/data"},
			"ExposedPorts": object{"8080/tcp": object{}, "7401/tcp": object{}, "7401/udp": object{}},
			"Labels": object{
				"org.opencontainers.image.title":       "Pawl",
				"org.opencontainers.image.description": summary,
				"org.opencontainers.image.licenses":    license,
				"org.opencontainers.image.source":      website,
				"org.opencontainers.image.version":     r.version,
				"org.opencontainers.image.revision":    r.commit,
			},
		},
	}
}

// imageLayer returns the root file system of the image as an uncompressed tar file.
func imageLayer(program []byte) ([]byte, error) {
	terms, err := os.ReadFile("LICENSE")
	if err != nil {
		return nil, err
	}
	const directory = fs.ModeDir | 0o755
	return tarOf([]member{
		{"LICENSE", 0o644, terms},
		// Platforms that assign an arbitrary user id, such as OpenShift, put that user in group 0.
		{"data/", fs.ModeDir | 0o770, nil},
		{"etc/", directory, nil},
		{"etc/group", 0o644, fmt.Appendf(nil, "pawl:x:%d:\n", imageUser)},
		{"etc/passwd", 0o644, fmt.Appendf(nil, "pawl:x:%d:%d::/tmp:/sbin/nologin\n", imageUser, imageUser)},
		{"tmp/", fs.ModeDir | fs.ModeSticky | 0o777, nil},
		{"usr/", directory, nil},
		{"usr/local/", directory, nil},
		{"usr/local/bin/", directory, nil},
		{"usr/local/bin/pawl", 0o755, program},
	}, map[string]int{"data/": imageUser})
}

func encodeIndex(manifests ...object) []byte {
	return encode(object{"schemaVersion": 2, "mediaType": indexType, "manifests": manifests})
}

func encode(o object) []byte {
	content, err := json.MarshalIndent(o, "", "  ")
	if err != nil {
		panic(err) // The objects contain only strings, numbers and times.
	}
	return append(content, '\n')
}

func digestOf(content []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(content)) }
