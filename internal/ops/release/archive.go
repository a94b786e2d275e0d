package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"errors"
	"io/fs"
	"time"
)

// A file is an archive or a file in one.
type file struct {
	name string // with slashes
	mode fs.FileMode
	data []byte
}

// packTar returns folder.tar.gz, which has the files below that folder.
func packTar(folder string, files []file, date time.Time) (file, error) {
	var packed bytes.Buffer
	compressor := gzip.NewWriter(&packed)
	archive := tar.NewWriter(compressor)

	for _, f := range files {
		header := &tar.Header{Name: folder + "/" + f.name, Mode: int64(f.mode), Size: int64(len(f.data)), ModTime: date}
		if err := archive.WriteHeader(header); err != nil {
			return file{}, err
		}
		if _, err := archive.Write(f.data); err != nil {
			return file{}, err
		}
	}

	err := errors.Join(archive.Close(), compressor.Close())
	return file{folder + ".tar.gz", 0o644, packed.Bytes()}, err
}

// packZip returns folder.zip, which has the files below that folder.
func packZip(folder string, files []file, date time.Time) (file, error) {
	var packed bytes.Buffer
	archive := zip.NewWriter(&packed)

	for _, f := range files {
		header := &zip.FileHeader{Name: folder + "/" + f.name, Method: zip.Deflate, Modified: date}
		header.SetMode(f.mode)
		w, err := archive.CreateHeader(header)
		if err != nil {
			return file{}, err
		}
		if _, err := w.Write(f.data); err != nil {
			return file{}, err
		}
	}

	err := archive.Close()
	return file{folder + ".zip", 0o644, packed.Bytes()}, err
}
