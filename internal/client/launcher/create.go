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
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/launch"
	"github.com/gregor-kafka/gregor/internal/support/properties"
)

// create starts the nodes of a new cluster, and creates its topics.
func (c *cluster) create(ctx context.Context, r request) (err error) {
	count := 1
	if r.Nodes != nil {
		count = *r.Nodes
	}
	if count < 1 || count > launch.ClusterMax {
		return fmt.Errorf("nodes is %d: want 1 to %d", count, launch.ClusterMax)
	}
	for key := range r.Settings {
		if err := checkKey(key); err != nil {
			return err
		}
	}
	if c.dir, err = launch.NewTempDir(os.TempDir()); err != nil {
		return err
	}
	if c.logFile, err = os.OpenFile(filepath.Join(c.dir.Path, "gregor.log"), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600); err != nil {
		return err
	}
	var addresses []string
	if addresses, c.releasePorts, err = reserveAddresses(4 * count); err != nil {
		return fmt.Errorf("cannot find free ports: %w", err)
	}
	kinds := slices.Collect(slices.Chunk(addresses, count))
	clients, controllers, https, registries := kinds[0], kinds[1], kinds[2], kinds[3]
	if r.Registry && count > 1 {
		if c.registry, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			return err
		}
		go forwardToRegistries(c.registry, registries)
	}
	for i := range count {
		id := strconv.Itoa(i + 1)
		args := []string{"serve", "--launched", "--exit-on-stdin-close", "--ready-file=-", "--data", filepath.Join(c.dir.Path, id), "--http", https[i]}
		if r.Registry {
			args = append(args, "--registry", registries[i])
		}
		own := []string{"listeners=PLAINTEXT://" + clients[i]}
		if count > 1 {
			own = launch.MemberSettings(i+1, clients[i], controllers)
		}
		file := filepath.Join(c.dir.Path, id+".properties") // other users can read a process's arguments, and settings may be secret
		if err := os.WriteFile(file, configFile(own, r.Settings), 0o600); err != nil {
			return err
		}
		c.nodes = append(c.nodes, &node{id: i + 1, args: append(args, file), log: log.New(c.logFile, "node "+id+": ", 0)})
	}
	if err := c.start(ctx, c.nodes); err != nil {
		return err
	}
	return c.createTopics(ctx, r.Topics)
}

// configFile returns a node's server.properties. The user's settings override the node's own, which are key=value.
func configFile(own []string, given settings) (text []byte) {
	all := settings{
		"gregor.console.enable":                 "false", // nobody would see its link
		"controller.quorum.election.timeout.ms": "100",   // the first election waits this long
	}
	for _, setting := range own {
		key, value, _ := strings.Cut(setting, "=")
		all[key] = value
	}
	maps.Copy(all, given)
	for _, key := range slices.Sorted(maps.Keys(all)) {
		text = fmt.Appendf(text, "%s=%s\n", key, properties.Escape(all[key]))
	}
	return text
}

// checkKey rejects the keys that the launcher sets itself, and probable mistakes. A node only warns of those, in a log that
// nobody reads while the test passes.
func checkKey(key string) error {
	switch key {
	case "node.id", "broker.id", "process.roles", "log.dirs", "log.dir", "metadata.log.dir", "listeners", "advertised.listeners",
		"controller.listener.names", "controller.quorum.voters", "controller.quorum.bootstrap.servers", "gregor.http.listener", config.RegistryListenerKey:
		return fmt.Errorf("%s cannot be set, because the launcher chooses the IDs, roles, directories and addresses of the nodes", key)
	}
	if key == "" || strings.ContainsAny(key, "=:#!\\ \t\f\r\n") {
		return fmt.Errorf("%q is not a valid key", key)
	}
	if _, known := config.Lookup(config.ScopeBroker, key); known {
		return nil
	}
	if k, ok := config.Lookup(config.ScopeTopic, key); ok && k.BrokerKey != "" {
		return fmt.Errorf("%s is a topic config; put it in the configs of a topic, or set %s", key, k.BrokerKey)
	}
	if near, ok := config.Nearest(config.ScopeBroker, key); ok {
		return fmt.Errorf("unknown setting %q; did you mean %s?", key, near)
	}
	return nil
}

// createTopics returns when all running nodes know the topics.
func (c *cluster) createTopics(ctx context.Context, list topics) error {
	if len(list) == 0 {
		return nil
	}
	if !c.hasQuorum() {
		return errors.New("topics can be created only while more than half of the nodes are running")
	}
	var brokers admin.Brokers
	for _, n := range c.running() {
		brokers.Addresses = append(brokers.Addresses, n.ready.Nodes[0].Address)
	}
	client, err := admin.Connect(ctx, brokers)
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
