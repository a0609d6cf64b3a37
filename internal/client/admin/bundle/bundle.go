package bundle

import (
	"archive/zip"
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/buildinfo"
	"github.com/gregor-kafka/gregor/internal/client/admin"
)

// Options say what to collect.
type Options struct {
	Brokers  admin.Brokers
	DataDirs []string // of nodes on this machine, which are reached through their gregor.sock

	ContactTimeout time.Duration // how long a node may take for its first response before it is left out
	CPUTime        time.Duration // of each CPU profile; 0 for none
}

// A Collector collects one archive.
type Collector struct {
	Options
	client     *admin.Client // nil if connectErr is set
	connectErr error

	*archive
	work  sync.WaitGroup
	slots chan struct{} // holds a token for each node that is being read
}

// Connect connects to the cluster. It fails only if that fails and there are no DataDirs, because the archive would be empty.
// The caller must close the Collector.
func Connect(ctx context.Context, o Options) (*Collector, error) {
	c := &Collector{Options: o, slots: make(chan struct{}, nodesAtOnce)}
	ctx, cancel := context.WithTimeout(ctx, 2*o.ContactTimeout)
	defer cancel()
	o.Brokers.Diagnosing = true
	if c.client, c.connectErr = admin.Connect(ctx, o.Brokers); c.connectErr != nil && len(o.DataDirs) == 0 {
		return nil, fmt.Errorf("%w\n%s", c.connectErr, useData)
	}
	return c, nil
}

// Close closes the connections.
func (c *Collector) Close() {
	if c.client != nil {
		c.client.Close()
	}
}

// Write collects until everything has arrived or ctx ends, and writes the archive to w. It fails only if w does.
func (c *Collector) Write(ctx context.Context, w io.Writer) (*Manifest, error) {
	c.archive = &archive{zip: zip.NewWriter(w), manifest: Manifest{Created: time.Now().UTC().Truncate(time.Second), Version: buildinfo.Read().Version}}
	for i, dir := range c.DataDirs {
		c.work.Go(func() { c.collectLocal(ctx, fmt.Sprintf("local/%d/", i+1), dir) })
	}
	if c.client == nil {
		c.lack(clusterDir, c.connectErr)
		c.lack(nodesDir, c.connectErr)
	} else {
		c.collectCluster(ctx, c.client)
	}
	c.work.Wait()
	return c.finish()
}
