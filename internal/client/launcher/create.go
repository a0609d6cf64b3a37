package launcher

import (
	"context"
	"errors"
	"fmt"
	"log"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/testcluster"
	"github.com/gregor-kafka/gregor/internal/launch"
	"github.com/gregor-kafka/gregor/internal/support/properties"
)

// Options describe a cluster.
type Options struct {
	testcluster.Spec
	Registry     bool
	RegistryPort int // implies Registry; 0 is a free port
	Topics       Topics
}

func (o Options) hasRegistry() bool { return o.Registry || o.RegistryPort != 0 }

// create starts the nodes of a new cluster, and creates its users, ACLs and topics.
func (c *cluster) create(ctx context.Context, o Options) (err error) {
	if c.dir, err = launch.NewTempDir(os.TempDir()); err != nil {
		return err
	}
	if c.layout, err = testcluster.NewLayout(o.Spec, c.dir.Path); err != nil {
		return err
	}
	if c.logFile, err = os.OpenFile(filepath.Join(c.dir.Path, "gregor.log"), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600); err != nil {
		return err
	}
	count := len(c.layout.IDs)
	var addresses []string
	if addresses, c.releasePorts, err = testcluster.ReserveAddresses(2 * count); err != nil {
		return fmt.Errorf("cannot find free ports: %w", err)
	}
	https, registries := addresses[:count], addresses[count:]
	if o.hasRegistry() {
		if err := c.placeRegistry(o.RegistryPort, registries); err != nil {
			return err
		}
	}
	for i, number := range c.layout.IDs {
		id := strconv.Itoa(number)
		args := []string{"serve", "--launched", "--exit-on-stdin-close", "--ready-file=-", "--data", filepath.Join(c.dir.Path, id), "--http", https[i]}
		if o.hasRegistry() {
			args = append(args, "--registry", registries[i])
		}
		file := filepath.Join(c.dir.Path, id+".properties") // other users can read a process's arguments, and settings may be secret
		if err := os.WriteFile(file, configFile(c.layout.Settings(i)), 0o600); err != nil {
			return err
		}
		c.nodes = append(c.nodes, &node{id: number, args: append(args, file), detached: c.detached, log: log.New(c.logFile, "node "+id+": ", 0)})
	}
	if err := c.start(ctx, c.nodes); err != nil {
		return err
	}
	if err := c.layout.Provision(ctx); err != nil {
		return err
	}
	return c.createTopics(ctx, o.Topics)
}

// placeRegistry gives the schema registry a port, where 0 is a free one. registries has the address for each node.
func (c *cluster) placeRegistry(port int, registries []string) (err error) {
	address := net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
	if len(registries) == 1 {
		if port != 0 {
			registries[0] = address
		}
		return nil
	}
	if c.registry, err = net.Listen("tcp", address); err != nil {
		return fmt.Errorf("schema registry: %w", err)
	}
	go forwardToRegistries(c.registry, registries)
	return nil
}

func configFile(all map[string]string) (text []byte) {
	for _, key := range slices.Sorted(maps.Keys(all)) {
		text = fmt.Appendf(text, "%s=%s\n", key, properties.Escape(all[key]))
	}
	return text
}

// createTopics returns when all running nodes know the topics.
func (c *cluster) createTopics(ctx context.Context, list Topics) error {
	if len(list) == 0 {
		return nil
	}
	if !c.hasQuorum() {
		return errors.New("topics can be created only while more than half of the nodes are running")
	}
	var positions []int
	for _, n := range c.running() {
		positions = append(positions, slices.Index(c.nodes, n))
	}
	client, err := c.layout.Admin(ctx, positions)
	if err != nil {
		return fmt.Errorf("cannot create topics: %w", err)
	}
	defer client.Close()
	for _, name := range slices.Sorted(maps.Keys(list)) {
		t := list[name]
		_, err := client.CreateTopics(ctx, admin.CreateOptions{Partitions: t.Partitions, ReplicationFactor: t.Replicas, Configs: t.Configs}, name)
		if err != nil {
			return err
		}
	}
	return nil
}
