package testbed

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// Image is an unpacked OCI image.
type Image struct {
	// Tag is the version of Pawl in the image.
	Tag string
	// Root is the directory with the image's files.
	Root   string
	Config struct {
		User                 string
		Env, Entrypoint, Cmd []string
	}
}

// descriptors is an image index or a manifest.
type descriptors struct {
	Manifests []struct {
		Digest      string
		Annotations map[string]string
	}
	Config struct{ Digest string }
}

// unpack reads an archive with an OCI layout for one platform.
func unpack(archive, dir string) (*Image, error) {
	layout, bundle := filepath.Join(dir, "layout"), filepath.Join(dir, "bundle")
	var index descriptors
	err := errors.Join(runAll([][]string{{"mkdir", layout}, {"tar", "-xf", archive, "-C", layout}}), readJSON(filepath.Join(layout, "index.json"), &index))
	if err != nil || len(index.Manifests) == 0 {
		return nil, fmt.Errorf("read the image %s: %d manifests, %w", archive, len(index.Manifests), err)
	}
	image := &Image{Tag: index.Manifests[0].Annotations["org.opencontainers.image.ref.name"], Root: filepath.Join(bundle, "rootfs")}
	blob := func(digest string) string { return filepath.Join(layout, "blobs/sha256", digest[len("sha256:"):]) }
	for len(index.Manifests) > 0 {
		digest := index.Manifests[0].Digest
		index = descriptors{}
		if err := readJSON(blob(digest), &index); err != nil {
			return nil, err
		}
	}
	if err := readJSON(blob(index.Config.Digest), &struct{ Config any }{&image.Config}); err != nil {
		return nil, err
	}
	if _, err := Run("umoci", "unpack", "--image", layout+":"+image.Tag, bundle); err != nil {
		return nil, err
	}
	return image, errors.Join(os.Chmod(bundle, 0o755), os.RemoveAll(layout))
}

// Program returns the path of the pawl binary, for commands that a user runs outside a container.
func (i *Image) Program() string { return filepath.Join(i.Root, "usr/local/bin/pawl") }

// addMountPoint creates a missing mount point. A container engine does that in a writable layer.
func (i *Image) addMountPoint(target string, isDir bool) error {
	path := filepath.Join(i.Root, target)
	if isDir {
		return os.MkdirAll(path, 0o755)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDONLY, 0o644)
	if err != nil {
		return err
	}
	return f.Close()
}

func readJSON(path string, v any) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, v)
}
