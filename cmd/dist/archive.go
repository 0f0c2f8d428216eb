package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"os"
	"time"
)

// member is a file in an archive.
type member struct {
	name    string
	mode    fs.FileMode
	content []byte
}

// packed is the modification time of all members. It is fixed so that builds have reproducible checksums.
var packed = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// pack returns the archive of a binary, in a format that the target system opens without extra tools. The
// archive unpacks into one directory with the archive's name.
func pack(version, system, processor string, program []byte) (name string, archive []byte, err error) {
	folder := "pawl_" + version + "_" + system + "_" + processor
	binary, ending, write := "pawl", ".tar.gz", writeTar
	if system == "windows" {
		binary, ending, write = "pawl.exe", ".zip", writeZip
	}
	members := []member{{folder + "/" + binary, 0o755, program}}
	for _, page := range []string{"LICENSE", "README.md", "CHANGELOG.md"} {
		content, err := os.ReadFile(page)
		if err != nil {
			return "", nil, err
		}
		members = append(members, member{folder + "/" + page, 0o644, content})
	}
	var b bytes.Buffer
	err = write(&b, members)
	return folder + ending, b.Bytes(), err
}

func writeTar(to io.Writer, members []member) error {
	z := gzip.NewWriter(to)
	w := tar.NewWriter(z)
	for _, m := range members {
		if err := w.WriteHeader(&tar.Header{Name: m.name, Mode: int64(m.mode), Size: int64(len(m.content)), ModTime: packed}); err != nil {
			return err
		}
		if _, err := w.Write(m.content); err != nil {
			return err
		}
	}
	return errors.Join(w.Close(), z.Close())
}

func writeZip(to io.Writer, members []member) error {
	w := zip.NewWriter(to)
	for _, m := range members {
		head := &zip.FileHeader{Name: m.name, Method: zip.Deflate, Modified: packed}
		head.SetMode(m.mode)
		f, err := w.CreateHeader(head)
		if err != nil {
			return err
		}
		if _, err := f.Write(m.content); err != nil {
			return err
		}
	}
	return w.Close()
}
