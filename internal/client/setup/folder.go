package setup

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin/profile"
	"github.com/gregor-kafka/gregor/internal/security/certs"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

// A Result describes the nodes that have got new certificates.
type Result struct {
	Nodes   []Node    `json:"nodes"`
	Expires time.Time `json:"certificatesExpire"`
}

// Create writes the folder of a new cluster, completely or not at all. The folder must not exist.
func (c *Cluster) Create() (*Result, error) {
	if _, err := os.Lstat(c.dir); !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s exists; use --add or --renew for its cluster, or name another folder with --dir", c.dir)
	}
	password := rand.Text()
	firstUser, userErr := scram.FormatUser(scram.SHA512, AdminUser, security.Hide(password))
	ca, caErr := certs.NewCA("gregor authority of " + c.Name)
	if err := errors.Join(userErr, caErr); err != nil {
		return nil, err
	}
	s := secrets{ca: ca, token: rand.Text(), firstUser: firstUser}
	all := c.sharedFiles(s, password)
	all[stateFile] = indented(c)
	for _, n := range c.Nodes {
		own, err := c.nodeFiles(n, s)
		if err != nil {
			return nil, err
		}
		for name, text := range own {
			all[n.Folder()+"/"+name] = text
		}
	}
	return &Result{c.Nodes, certificateExpiry(ca)}, all.createFolder(c.dir)
}

// Load reads the cluster that Create has written to dir.
func Load(dir string) (*Cluster, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	c := &Cluster{dir: dir}
	text, err := textfile.ReadFile(c.Path(stateFile))
	if err != nil {
		return nil, fmt.Errorf("%w; --dir must name the folder that gregor init has written", err)
	}
	if err := json.Unmarshal(text, c); err != nil {
		return nil, fmt.Errorf("%s: %w", c.Path(stateFile), err)
	}
	for _, n := range c.Nodes {
		if _, err := parseHost(n.Host); err != nil { // it becomes part of a path
			return nil, fmt.Errorf("%s: %w", c.Path(stateFile), err)
		}
	}
	if len(c.Controllers()) == 0 {
		return nil, fmt.Errorf("%s lists no controller", c.Path(stateFile))
	}
	return c, nil
}

// Add writes the folders of new brokers.
func (c *Cluster) Add(hosts []string) (*Result, error) {
	added, err := c.addHosts(hosts)
	if err != nil {
		return nil, err
	}
	ca, err := c.loadCA()
	if err != nil {
		return nil, err
	}
	token, err := textfile.ReadFile(c.Path(tokenFile))
	if err != nil {
		return nil, err
	}
	for _, n := range added {
		if _, err := os.Lstat(c.Path(n.Folder())); !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("%s exists, but %s does not list that node; move it away", c.Path(n.Folder()), stateFile)
		}
	}
	for _, n := range added {
		own, err := c.nodeFiles(n, secrets{ca: ca, token: strings.TrimSpace(string(token))})
		if err == nil {
			err = own.createFolder(c.Path(n.Folder()))
		}
		if err != nil {
			return nil, err
		}
	}
	if err := profile.WriteFile(c.Path(targetsFile), c.targets()); err != nil {
		return nil, err
	}
	return &Result{added, certificateExpiry(ca)}, profile.WriteFile(c.Path(stateFile), indented(c))
}

// Renew gives each node a new key and certificate. The old ones stay valid, so the nodes can take them in any order.
func (c *Cluster) Renew() (*Result, error) {
	ca, err := c.loadCA()
	if err != nil {
		return nil, err
	}
	renewed := &Result{Expires: certificateExpiry(ca)}
	for _, n := range c.Nodes {
		if _, err := os.Stat(c.Path(n.Folder())); err != nil {
			return nil, fmt.Errorf("%w; if node %d has left the cluster, delete its entry in %s", err, n.ID, stateFile)
		}
	}
	for _, n := range c.Nodes {
		key, err := issue(n, ca)
		if err == nil {
			err = profile.WriteFile(c.Path(n.Folder(), keyFile), key)
		}
		if err != nil {
			return nil, err
		}
		renewed.Nodes = append(renewed.Nodes, n)
	}
	return renewed, nil
}

func (c *Cluster) loadCA() (*certs.CA, error) {
	ca, err := certs.LoadCA(c.Path(caDir))
	if err != nil {
		return nil, fmt.Errorf("the certificate authority in %s: %w", c.Path(caDir), err)
	}
	if end := ca.NotAfter(); time.Now().After(end) {
		return nil, fmt.Errorf("the certificate authority in %s expired on %s", c.Path(caDir), end.Format(time.DateOnly))
	}
	return ca, nil
}

// createFolder writes the files to a new folder, which appears only when it is complete.
func (f files) createFolder(dir string) error {
	if err := os.MkdirAll(filepath.Dir(dir), 0o700); err != nil {
		return err
	}
	unfinished, err := os.MkdirTemp(filepath.Dir(dir), ".gregor-init-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(unfinished)
	for name, text := range f {
		path := filepath.Join(unfinished, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			return err
		}
		if err := profile.WriteFile(path, text); err != nil {
			return err
		}
	}
	return os.Rename(unfinished, dir)
}
