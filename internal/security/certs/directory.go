package certs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// The files of the authority in a directory. A leaf is NAME.pem: its key, then its certificate.
const (
	CAFile    = "ca.crt"
	CAKeyFile = "ca.key"
)

type file struct {
	path string
	data []byte
}

// Write adds leaves to a directory, signed by the authority there or by a new one, and returns their paths. It writes
// all files or none, for their owner only, and replaces nothing.
func Write(dir string, leaves []Leaf) (paths []string, err error) {
	ca, files, err := authorityIn(dir)
	if err != nil {
		return nil, fmt.Errorf("the authority in %s: %w", dir, err)
	}
	for _, l := range leaves {
		if l.Name == "" || strings.Trim(strings.ToLower(l.Name), "abcdefghijklmnopqrstuvwxyz0123456789.-_@") != "" {
			return nil, fmt.Errorf("name %q: want letters, digits and . - _ @", l.Name)
		}
		cert, key, err := ca.Issue(l)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", l.Name, err)
		}
		path := filepath.Join(dir, l.Name+".pem")
		paths, files = append(paths, path), append(files, file{path, slices.Concat(key, cert)})
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	return paths, createAll(files)
}

// authorityIn returns files only for a new one.
func authorityIn(dir string) (*CA, []file, error) {
	certPath, keyPath := filepath.Join(dir, CAFile), filepath.Join(dir, CAKeyFile)
	cert, err := os.ReadFile(certPath)
	if errors.Is(err, fs.ErrNotExist) {
		ca, err := NewCA("gregor trial authority")
		if err != nil {
			return nil, nil, err
		}
		return ca, []file{{keyPath, ca.keyPEM}, {certPath, ca.certPEM}}, nil
	}
	key, keyErr := os.ReadFile(keyPath)
	if err := errors.Join(err, keyErr); err != nil {
		return nil, nil, err
	}
	ca, err := parseCA(cert, key)
	return ca, nil, err
}

func createAll(files []file) error {
	if len(files) == 0 {
		return nil
	}
	f, err := os.OpenFile(files[0].path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return fmt.Errorf("%w; nothing is written", err)
	}
	_, err = f.Write(files[0].data)
	if err = errors.Join(err, f.Close()); err == nil {
		err = createAll(files[1:])
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}
