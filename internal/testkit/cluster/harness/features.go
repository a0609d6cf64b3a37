package harness

import (
	"fmt"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/backup/create"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/registrytest"
)

// NewRepository returns an empty repository for backups.
func (s *Site) NewRepository() *archive.Repository {
	r, err := archive.Open(archive.Options{URL: "s3://backups", Store: storetest.New()})
	s.Must(err)
	return r
}

// BackUp takes a backup of the site, which must be complete.
func (s *Site) BackUp(r *archive.Repository) *create.Result {
	s.Helper()
	from := source.New(source.Options{Bootstrap: s.Addresses(), Dial: s.Dial})
	defer from.Close()
	result, err := create.Run(s.Context(), create.Options{Cluster: from, Repository: r})
	s.Must(err)
	s.Want("state and gaps of the backup", []any{result.State, result.Unread}, []any{archive.Complete, "[]"})
	return result
}

// The tests of the schema registry that need only one node are in the package schemaregistry.

const RegistryListener = " gregor.registry.listener=n{id}:8081"

// A RegistryCluster has nodes that include the schema registry.
type RegistryCluster struct {
	*TestCluster
	Without int // a node whose program lacks the registry, or 0
}

func (c *RegistryCluster) Registry(node int) registrytest.Client {
	return registrytest.New(c.TB, fmt.Sprintf("http://n%d:8081", node), c.Dial)
}

// Register registers the Numbered schema n under a subject of its own, and checks its ID.
func (c *RegistryCluster) Register(node, n, id int) {
	c.Helper()
	c.Registry(node).WantID(fmt.Sprint("s", n), registrytest.Numbered(n), id)
}

// WantSchema checks that an ID stands for the Numbered schema n on each of the nodes.
func (c *RegistryCluster) WantSchema(id, n int, nodes ...int) {
	c.Helper()
	for _, node := range nodes {
		c.Registry(node).Want(fmt.Sprint("GET /schemas/ids/", id), "", registrytest.Numbered(n))
	}
}

const WithGrace = " gregor.undelete.grace.ms=600000 "

// WithGracePeriod runs a test on n nodes that keep deleted topics for ten minutes.
func WithGracePeriod(t *testing.T, n int, settings string, test func(*Site)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) { test(New(t).StartSite(1, n, WithGrace+settings)) })
}

// Command calls f with the client of the gregor commands, connected to a running node.
func (s *Site) Command(f func(*admin.Client) error) error {
	c := s.Operator(s.Running())
	defer c.Close()
	return f(c)
}

func (s *Site) TryUndelete(name string, id uuid.UUID, as string) error {
	return s.Command(func(c *admin.Client) error {
		t, err := c.FindDeletedTopic(s.Context(), name, id)
		if err == nil {
			_, err = c.UndeleteTopic(s.Context(), t, admin.UndeleteOptions{As: as})
		}
		return err
	})
}

func (s *Site) Undelete(name, as string) {
	s.Helper()
	s.Must(s.TryUndelete(name, uuid.Zero, as))
}

// DirsWith returns the entries of a node's log directory that have a suffix.
func (c *TestCluster) DirsWith(node int, suffix string) (paths []string) {
	entries, err := c.Node(node).Disk.ReadDir("/data")
	c.Must(err)
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), suffix) {
			paths = append(paths, path.Join("/data", e.Name()))
		}
	}
	return paths
}

func (s *Site) CommitAt(group, name string, offset int64) {
	s.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(name, 0, offset, -1)
	s.Admin(func(a *kadm.Client) { s.Must(a.CommitAllOffsets(s.Context(), group, offsets)) })
}

// WantGroupOffsets checks all offsets of a group, which are written as topic=offset in the order of the topics.
func (s *Site) WantGroupOffsets(group, want string) {
	s.Helper()
	s.Admin(func(a *kadm.Client) {
		offsets, err := a.FetchOffsets(s.Context(), group)
		s.Must(err)
		var got []string
		for _, o := range offsets.Sorted() {
			got = append(got, fmt.Sprint(o.Topic, "=", o.At))
		}
		s.Want("offsets of "+group, strings.Join(got, " "), want)
	})
}

// Restart kills or stops all nodes, and starts them again.
func (s *Site) Restart(down func(...int)) {
	down(s.Nodes...)
	s.Start(s.Nodes...)
	time.Sleep(15 * time.Second)
}
