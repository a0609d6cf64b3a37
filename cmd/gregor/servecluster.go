package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/launch"
)

// defaultListen is the default address of a broker, for listening and for connecting.
const defaultListen = "127.0.0.1:9092"

// clusterOptions derives the options of n nodes from those of one. Node i keeps its data in the subdirectory i of the data
// directory and listens on the configured port plus i-1. The controllers use the next n ports, on the loopback interface.
// If the configured port is 0, all nodes get free ports.
func clusterOptions(o gregor.Options, n int) ([]gregor.Options, error) {
	switch {
	case n < 1 || n > launch.ClusterMax:
		return nil, fmt.Errorf("--cluster %d: want 1 to %d", n, launch.ClusterMax)
	case o.Advertise != "" || n > 1 && launch.WrittenSettings(o)["advertised.listeners"] != "":
		return nil, errors.New("--advertise or advertised.listeners cannot be combined with --cluster, because each node needs its own address")
	case strings.Contains(o.DataDir, ","):
		return nil, errors.New("--cluster needs a single --data directory, in which it creates one for each node")
	}
	if keys := perNodeKeys(gregor.Options{Set: o.Set}); keys != nil && (n > 1 || slices.Contains(keys, "log.dirs")) {
		return nil, fmt.Errorf("--set %s cannot be combined with --cluster, which gives each node its own value; use --data and --listen", keys[0])
	}
	network := launch.NewReservedPorts()
	host, clients, controllers, err := clusterPorts(network, o.Listen, n)
	if err != nil {
		return nil, err
	}
	o.Network = network
	var voters []string
	for _, port := range controllers {
		voters = append(voters, fmt.Sprintf("127.0.0.1:%d", port))
	}
	list, written := make([]gregor.Options, n), launch.WrittenSettings(o)
	for i := range list {
		list[i] = o
		list[i].Listen, list[i].DataDir = "", filepath.Join(dataDir(o), strconv.Itoa(i+1))
		list[i].Set = append(launch.MemberSettings(i+1, net.JoinHostPort(host, strconv.Itoa(clients[i])), voters), o.Set...)
		if list[i].HTTP, err = offsetPort(cmp.Or(o.HTTP, written[httpListenerKey]), i); err != nil {
			return nil, err
		}
		if registry := written[config.RegistryListenerKey]; registry != "" {
			if registry, err = offsetPort(registry, i); err != nil {
				return nil, err
			}
			list[i].Set = append(list[i].Set, config.RegistryListenerKey+"="+registry)
		}
		if o.Logger != nil {
			list[i].Logger = o.Logger.With("node", i+1)
		}
	}
	return list, nil
}

// perNodeKeys returns the keys in a configuration whose values --cluster chooses for each node.
func perNodeKeys(o gregor.Options) (keys []string) {
	written := launch.WrittenSettings(o)
	for _, key := range []string{"node.id", "log.dirs", "listeners", "controller.quorum.voters"} {
		if _, ok := written[key]; ok {
			keys = append(keys, key)
		}
	}
	return keys
}

func dataDir(o gregor.Options) string {
	if o.DataDir == "" {
		return gregor.DefaultDataDir
	}
	return o.DataDir
}

// clusterPorts returns the host and the ports of the client and controller listeners of n nodes. If the port of
// listen is 0, it reserves free ports in network.
func clusterPorts(network *launch.ReservedPorts, listen string, n int) (host string, clients, controllers []int, err error) {
	if listen == "" {
		listen = defaultListen
	}
	host, first, err := splitPort(listen)
	if err != nil {
		return "", nil, nil, err
	}
	if first == 0 {
		if clients, err = network.Reserve(host, n); err == nil {
			controllers, err = network.Reserve("127.0.0.1", n)
		}
		return host, clients, controllers, err
	}
	if first+2*n-1 > 65535 {
		return "", nil, nil, fmt.Errorf("port %d is too high: the cluster needs %d consecutive ports, and the highest port is 65535", first, 2*n)
	}
	for i := range n {
		clients, controllers = append(clients, first+i), append(controllers, first+n+i)
	}
	return host, clients, controllers, nil
}

func splitPort(address string) (host string, port int, err error) {
	host, text, err := net.SplitHostPort(address)
	if err != nil {
		return "", 0, fmt.Errorf("address %q: %w", address, err)
	}
	if port, err = strconv.Atoi(text); err != nil || port < 0 || port > 65535 {
		return "", 0, fmt.Errorf("address %q: port %s: want 0 to 65535", address, text)
	}
	return host, port, nil
}

// offsetPort adds i to the port of an address. It returns "" and an address with port 0 unchanged.
func offsetPort(address string, i int) (string, error) {
	if address == "" || i == 0 {
		return address, nil
	}
	host, port, err := splitPort(address)
	if err != nil || port == 0 {
		return address, err
	}
	return net.JoinHostPort(host, strconv.Itoa(port+i)), nil
}

// startCluster starts all brokers concurrently, because the nodes of a new cluster wait for each other. If one fails, it
// stops the others.
func startCluster(ctx context.Context, options []gregor.Options) ([]*gregor.Broker, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	brokers, errs := make([]*gregor.Broker, len(options)), make([]error, len(options))
	var starting sync.WaitGroup
	for i, o := range options {
		starting.Go(func() {
			if brokers[i], errs[i] = launch.Start(ctx, o); errs[i] != nil {
				errs[i] = fmt.Errorf("node %d: %w", i+1, errs[i])
				cancel()
			}
		})
	}
	starting.Wait()
	for i, err := range errs { // report the original failure, not the cancellations that it caused
		if err != nil && !errors.Is(err, context.Canceled) {
			errs = errs[i : i+1]
			break
		}
	}
	if err := errors.Join(errs...); err != nil {
		return nil, errors.Join(err, closeCluster(context.WithoutCancel(ctx), brokers))
	}
	return brokers, nil
}

// closeCluster stops brokers concurrently. It skips nil entries, which are brokers that did not start.
func closeCluster(ctx context.Context, brokers []*gregor.Broker) error {
	errs := make([]error, len(brokers))
	var closing sync.WaitGroup
	for i, b := range brokers {
		if b != nil {
			closing.Go(func() { errs[i] = b.Close(ctx) })
		}
	}
	closing.Wait()
	return errors.Join(errs...)
}

// waitForCluster shuts all brokers down when ctx ends or one of them fails.
func waitForCluster(ctx context.Context, brokers []*gregor.Broker) error {
	ended := make(chan struct{}, len(brokers))
	for _, b := range brokers {
		go func() {
			<-b.Done()
			ended <- struct{}{}
		}()
	}
	select {
	case <-ctx.Done():
	case <-ended:
	}
	return closeCluster(context.WithoutCancel(ctx), brokers)
}
