package archive

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/connect"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/vfs"
)

// Format is the version of the format that this release writes.
const Format = 1

const (
	documentMagic   = "gregor-backup"
	documentSizeMax = 1 << 30
	keyFileSizeMax  = 1 << 20
)

var (
	// ErrMissing is the cause of an *ObjectError for an object that does not exist.
	ErrMissing = errors.New("the object is missing")
	// ErrCorrupt is the cause of an *ObjectError for an object with wrong contents.
	ErrCorrupt = errors.New("the object is corrupt")
	// ErrNoKey is the cause of an *ObjectError for an object that none of the given keys decrypts.
	ErrNoKey = errors.New("the object is encrypted, and its private key was not given with --key")
)

// An ObjectError names an object that could not be read.
type ObjectError struct {
	Object string // its URL
	Err    error
}

func (e *ObjectError) Error() string { return e.Object + ": " + e.Err.Error() }
func (e *ObjectError) Unwrap() error { return e.Err }

// Options name a repository.
type Options struct {
	// URL is a value of gregor.tier, or the path of a folder.
	URL string
	// KeyFiles are PEM files with RSA private keys. The first one encrypts new objects.
	KeyFiles []string

	FS    vfs.FS                                                               // holds folders and key files; nil means the host's
	Dial  func(ctx context.Context, network, address string) (net.Conn, error) // needed for S3 and Azure
	Store objectstore.Store                                                    // if not nil, it replaces the store of URL

	Waiting func(error) // if not nil, it is told that a request waits for the end of an outage
}

// A Repository holds the backups of one cluster. It is safe for concurrent use.
type Repository struct {
	store  objectstore.Store
	place  *config.Tier
	keys   map[string]remote.KeyPair // by fingerprint
	keyID  string                    // of the pair that encrypts, or ""
	memory buffers
}

// Open returns a repository, without reading or writing it. The caller must close it.
func Open(o Options) (*Repository, error) {
	place, err := ParseURL(o.URL)
	if err != nil {
		return nil, err
	}
	if o.FS == nil {
		o.FS = vfs.OS
	}
	readFile := func(path string) ([]byte, error) { return vfs.ReadFile(o.FS, path, keyFileSizeMax) }
	r := &Repository{store: o.Store, place: place, keys: map[string]remote.KeyPair{}, memory: make(buffers, buffersKept)}
	for _, path := range o.KeyFiles {
		if err := r.addKey(path, readFile); err != nil {
			return nil, fmt.Errorf("key file %q: %w", path, err)
		}
	}
	if r.store == nil {
		r.store, err = connect.Open(place, connect.Env{FS: o.FS, Dial: o.Dial, ReadFile: readFile, Private: true, Patient: true, Waiting: o.Waiting})
	}
	if err != nil {
		return nil, err
	}
	return r, nil
}

// ParseURL returns the place that a URL or the path of a folder names.
func ParseURL(text string) (*config.Tier, error) {
	scheme, _, found := strings.Cut(text, ":")
	if !found || len(scheme) == 1 || strings.ContainsAny(scheme, `/\`) { // a path, possibly with a drive letter
		text = "file:" + url.PathEscape(text)
	}
	place, err := config.ParseTierURL(text)
	if err != nil {
		return nil, fmt.Errorf("invalid backup URL: %w", err)
	}
	return place, nil
}

func (r *Repository) addKey(path string, readFile func(string) ([]byte, error)) error {
	text, err := readFile(path)
	if err != nil {
		return err
	}
	pair, err := remote.ParseKeyPair(nil, text)
	if err != nil || pair.Private == nil {
		return cmp.Or(err, errors.New("the file is empty"))
	}
	if pair.Public.N.BitLen() < 2048 {
		return errors.New("want an RSA key of at least 2048 bits")
	}
	public, err := x509.MarshalPKIXPublicKey(pair.Public)
	id := fmt.Sprintf("%.8x", sha256.Sum256(public))
	r.keys[id], r.keyID = pair, cmp.Or(r.keyID, id)
	return err
}

// Close releases the connections.
func (r *Repository) Close() { objectstore.Close(r.store) }

// URL names the repository in messages. It holds no secret.
func (r *Repository) URL() string { return r.place.URL }

// Folder returns the directory of the repository, or "" if it is a bucket.
func (r *Repository) Folder() string { return r.place.Folder }

func (r *Repository) objectError(key string, err error) error {
	if errors.Is(err, objectstore.ErrNotFound) {
		err = ErrMissing
	} else if errors.Is(err, objectstore.ErrArchived) {
		err = objectstore.ErrArchived
	}
	return &ObjectError{strings.TrimSuffix(r.place.URL, "/") + "/" + key, err}
}

func (r *Repository) corrupt(key, format string, args ...any) error {
	return r.objectError(key, fmt.Errorf("%w: %s", ErrCorrupt, fmt.Sprintf(format, args...)))
}

func (r *Repository) delete(ctx context.Context, keys ...string) error {
	full := make([]string, len(keys))
	for i, key := range keys {
		full[i] = r.place.Prefix + key
	}
	return r.store.Delete(ctx, full...)
}

// list passes each object below a directory to each, with a key that is relative to the repository.
func (r *Repository) list(ctx context.Context, dir string, each func(objectstore.Object) error) error {
	err := r.store.List(ctx, r.place.Prefix+dir, func(o objectstore.Object) error {
		o.Key = strings.TrimPrefix(o.Key, r.place.Prefix)
		return each(o)
	})
	if err != nil {
		return fmt.Errorf("cannot list %s: %w", r.URL(), err)
	}
	return nil
}

// documentSum returns the checksum of a document. It covers the version, so that a bit flip there does not look like a
// later format.
func documentSum(version string, body []byte) string {
	h := sha256.New()
	io.WriteString(h, version+"\n")
	h.Write(body)
	return fmt.Sprintf("%x", h.Sum(nil))
}

func (r *Repository) putDocument(ctx context.Context, key string, v any, secret bool) error {
	document, err := r.encodeDocument(v, secret)
	if err != nil {
		return err
	}
	return r.put(ctx, key, document)
}

// encodeDocument returns a line with the format and a checksum, followed by the JSON of v. If secret is set and the
// repository has a key, the JSON is encrypted.
func (r *Repository) encodeDocument(v any, secret bool) ([]byte, error) {
	body, err := json.Marshal(v)
	if err == nil && secret && r.keyID != "" {
		body, err = remote.Seal(nil, body, r.keyID, r.keys[r.keyID])
	}
	if err != nil {
		return nil, err
	}
	version := fmt.Sprint(Format)
	return fmt.Appendf(nil, "%s %s %s\n%s", documentMagic, version, documentSum(version, body), body), nil
}

// getDocument reads what putDocument has stored. The error is an *ObjectError.
func (r *Repository) getDocument(ctx context.Context, key string, v any) error {
	reader, err := r.store.Get(ctx, r.place.Prefix+key, 0, -1)
	if err != nil {
		return r.objectError(key, err)
	}
	defer reader.Close()
	data, err := io.ReadAll(io.LimitReader(reader, documentSizeMax))
	if err != nil {
		return r.objectError(key, err)
	}
	header, body, _ := bytes.Cut(data, []byte("\n"))
	fields := strings.SplitN(string(header), " ", 3)
	switch {
	case len(fields) != 3 || fields[0] != documentMagic || fields[2] != documentSum(fields[1], body):
		return r.corrupt(key, "it does not match its checksum")
	case fields[1] != fmt.Sprint(Format):
		return r.objectError(key, fmt.Errorf("it has format %.20q, but this release reads format %d; use a later gregor", fields[1], Format))
	case remote.IsSealed(body):
		if body, err = r.unseal(key, body); err != nil {
			return err
		}
	}
	if err := json.Unmarshal(body, v); err != nil {
		return r.corrupt(key, "%v", err)
	}
	return nil
}

func (r *Repository) unseal(key string, data []byte) ([]byte, error) {
	plain, err := remote.Unseal(data, r.keys)
	switch {
	case errors.Is(err, remote.ErrNoKey):
		return nil, r.objectError(key, ErrNoKey)
	case err != nil:
		return nil, r.corrupt(key, "%v", err)
	}
	return plain, nil
}

// Load reads and validates the manifest of a backup.
func (r *Repository) Load(ctx context.Context, id string) (*Manifest, error) {
	if !idSyntax().MatchString(id) {
		return nil, fmt.Errorf("%.100q is not the ID of a backup; see gregor backup list", id)
	}
	return r.load(ctx, id, keyOf(id, manifestSuffix))
}

func (r *Repository) load(ctx context.Context, id, key string) (*Manifest, error) {
	m := new(Manifest)
	if err := r.getDocument(ctx, key, m); err != nil {
		return nil, err
	}
	if m.ID != id {
		return nil, r.corrupt(key, "it belongs to backup %.100q", m.ID)
	}
	if err := m.validate(); err != nil {
		return nil, r.corrupt(key, "%v", err)
	}
	return m, nil
}
