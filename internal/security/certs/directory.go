package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

// File names of the CA in a certificate directory. Each leaf is stored as NAME.pem, which holds its key followed by its
// certificate.
const (
	CAFile    = "ca.crt"
	CAKeyFile = "ca.key"
)

type file struct {
	path string
	data []byte
}

// Write issues the leaves, stores them in dir and returns their paths. It uses the CA in dir, or creates one. It writes
// either all files or none, makes them accessible only to their owner, and never overwrites a file.
func Write(dir string, leaves []Leaf) (paths []string, err error) {
	ca, files, err := authorityIn(dir)
	if err != nil {
		return nil, fmt.Errorf("loading the certificate authority in %s: %w", dir, err)
	}
	for _, l := range leaves {
		path, err := leafPath(dir, l.Name)
		if err != nil {
			return nil, err
		}
		cert, key, err := ca.Issue(l)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", l.Name, err)
		}
		paths, files = append(paths, path), append(files, file{path, slices.Concat(key, cert)})
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	return paths, createAll(files)
}

func leafPath(dir, name string) (string, error) {
	if name == "" || strings.Trim(strings.ToLower(name), "abcdefghijklmnopqrstuvwxyz0123456789.-_@") != "" {
		return "", fmt.Errorf("name %q: want letters, digits and . - _ @", name)
	}
	return filepath.Join(dir, name+".pem"), nil
}

// Find returns the path of a leaf in dir and its certificate, which is nil if there is no such file. It fails if the
// file is not a valid certificate for that name from the CA in dir. It does not need the CA's key.
func Find(dir, name string) (path string, _ *x509.Certificate, err error) {
	if path, err = leafPath(dir, name); err != nil {
		return "", nil, err
	}
	text, err := textfile.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return path, nil, nil
	} else if err != nil {
		return path, nil, err
	}
	cert, err := verifyLeaf(dir, name, text)
	if err != nil {
		return path, nil, fmt.Errorf("%s exists but cannot be used: %w; delete it to create a new certificate", path, err)
	}
	return path, cert, nil
}

func verifyLeaf(dir, name string, text []byte) (*x509.Certificate, error) {
	pair, err := tls.X509KeyPair(text, text)
	if err != nil {
		return nil, err
	}
	if pair.Leaf.Subject.String() != "CN="+name {
		return nil, fmt.Errorf("its subject is %q", pair.Leaf.Subject)
	}
	ca, err := textfile.ReadFile(filepath.Join(dir, CAFile))
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	_, err = pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}})
	return pair.Leaf, err
}

// authorityIn loads the CA in dir. If there is none, it creates one and also returns the files that the caller must
// write.
func authorityIn(dir string) (*CA, []file, error) {
	certPath, keyPath := filepath.Join(dir, CAFile), filepath.Join(dir, CAKeyFile)
	if !HasCA(dir) {
		ca, err := NewCA("gregor trial authority")
		if err != nil {
			return nil, nil, err
		}
		return ca, []file{{keyPath, ca.keyPEM}, {certPath, ca.certPEM}}, nil
	}
	ca, err := LoadCA(dir)
	return ca, nil, err
}

// HasCA reports whether Write would use an existing CA in a directory.
func HasCA(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, CAFile))
	return !errors.Is(err, fs.ErrNotExist)
}

// LoadCA reads the CA in a certificate directory.
func LoadCA(dir string) (*CA, error) {
	cert, certErr := textfile.ReadFile(filepath.Join(dir, CAFile))
	key, keyErr := textfile.ReadFile(filepath.Join(dir, CAKeyFile))
	if err := errors.Join(certErr, keyErr); err != nil {
		return nil, err
	}
	return parseCA(cert, key)
}

func createAll(files []file) error {
	if len(files) == 0 {
		return nil
	}
	f, err := os.OpenFile(files[0].path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return fmt.Errorf("%w; no files were written", err)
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
