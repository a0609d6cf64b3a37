package setup

import (
	"crypto/tls"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/config"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func create(t *testing.T, inPlace bool, hosts ...string) *Cluster {
	c, err := New(filepath.Join(t.TempDir(), "my clüster"), "prod", hosts, "s3://backups/prod", inPlace)
	must(t, err)
	_, err = c.Create()
	must(t, err)
	return c
}

// contents returns all files of a cluster, and checks that only their owner can read them.
func contents(t *testing.T, c *Cluster) map[string]string {
	all := map[string]string{}
	must(t, fs.WalkDir(os.DirFS(c.Path()), ".", func(name string, d fs.DirEntry, err error) error {
		must(t, err)
		info, err := d.Info()
		must(t, err)
		if info.Mode().Perm()&0o077 != 0 && runtime.GOOS != "windows" {
			t.Errorf("%s has the mode %v", name, info.Mode())
		}
		if d.IsDir() {
			return nil
		}
		text, err := os.ReadFile(c.Path(name))
		all[name] = string(text)
		return err
	}))
	return all
}

func changed(before, after map[string]string) string {
	names := slices.Sorted(maps.Keys(after))
	return strings.Join(slices.DeleteFunc(names, func(name string) bool { return before[name] == after[name] }), " ")
}

func TestFilesOfNodes(t *testing.T) {
	for _, inPlace := range []bool{false, true} {
		c := create(t, inPlace, "A.example.", "10.0.0.2", "[2001:db8::3]", "d")
		all := contents(t, c)
		password := strings.TrimSpace(all[AdminPassword])
		for _, n := range c.Nodes {
			text := all[n.Folder()+"/"+ServerConfig]
			b, warnings, err := config.Parse(strings.NewReader(text), ServerConfig, nil)
			if err != nil || len(warnings) > 0 {
				t.Fatalf("%v %v in\n%s", err, warnings, text)
			}
			if b.Mode().Controller() != (n.ID <= 3) || strings.Count(text, "\n") > 40 {
				t.Errorf("node %d has the mode %v and the file\n%s", n.ID, b.Mode(), text)
			}
			if _, err := os.Stat(b.String("ssl.keystore.location")); inPlace && err != nil {
				t.Error(err)
			}
			key := []byte(all[n.Folder()+"/"+keyFile])
			pair, err := tls.X509KeyPair(key, key)
			must(t, err)
			must(t, pair.Leaf.VerifyHostname(n.Host))
		}
		for name, text := range all {
			if strings.Contains(text, password) && !strings.HasPrefix(name, "admin/") {
				t.Errorf("%s has the administrator's password", name)
			}
			if strings.Contains(text, all["ca/ca.key"]) && name != "ca/ca.key" {
				t.Errorf("%s has the key of the authority", name)
			}
		}
	}
}

func TestLaterCommandsKeepOtherFiles(t *testing.T) {
	c := create(t, false, "a", "b", "c")
	f := func(change func(*Cluster) (*Result, error), wantErr, wantChanged string) {
		t.Helper()
		before := contents(t, c)
		loaded, err := Load(c.Path())
		must(t, err)
		if _, err := change(loaded); (err == nil) != (wantErr == "") || !strings.Contains(fmt.Sprint(err), wantErr) {
			t.Errorf("got %v, want %q", err, wantErr)
		}
		if got := changed(before, contents(t, c)); got != wantChanged {
			t.Errorf("changed %q, want %q", got, wantChanged)
		}
	}
	add := func(hosts ...string) func(*Cluster) (*Result, error) {
		return func(c *Cluster) (*Result, error) { return c.Add(hosts) }
	}
	f((*Cluster).Create, "exists", "")
	f(add("d", "B"), "b is node 2 already", "")
	f(add("d"), "", "cluster.json monitoring/targets.json node-d/ca.crt node-d/install.sh node-d/node.pem node-d/server.properties")
	f((*Cluster).Renew, "", "node-a/node.pem node-b/node.pem node-c/node.pem node-d/node.pem")
	must(t, os.RemoveAll(c.Path("node-d")))
	f((*Cluster).Renew, "if node 4 has left the cluster", "")
	must(t, os.Remove(c.Path("ca/ca.key")))
	f(add("e"), "ca.key", "")
}

func TestBadInput(t *testing.T) {
	f := func(hosts, backup, want string) {
		t.Helper()
		if _, err := New("x", "x", strings.Fields(hosts), backup, false); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s %s: got %v, want %q", hosts, backup, err, want)
		}
	}
	for _, host := range []string{"a:9092", "my_host", "10.0.0.256", "10.0.1", "../a", "-a", "a;b", "a..b", "root@a", "*.example", "ä"} {
		f(host, "", "want a host name")
	}
	f("0.0.0.0", "", "other machines reach")
	f("localhost b", "", "cannot reach localhost")
	f("127.0.0.1 127.0.0.2", "", "--in-place")
	f("a", "backups", "absolute path")
	f("a", "/var/lib/gregor/../gregor/backups", "outside")
	f("a", "/a'b", "no quotes")
	f("a", "ftp://b", "invalid backup URL")
	f("k1 1k.example 10.0.0.1", "/var/lib/gregor-backups", "<nil>")
}

func TestAlertRulesAreCurrent(t *testing.T) {
	want, err := os.ReadFile("../../../deploy/monitoring/alerts.yaml")
	if err != nil || string(want) != alertRules {
		t.Errorf("alerts.yaml differs from the one in deploy/monitoring (%v); run make generate", err)
	}
}
