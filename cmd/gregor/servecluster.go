package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor"
)

// clusterMax bounds the brokers that one process runs for trying out.
const clusterMax = 9

// defaultListen is where a broker listens that nobody told.
const defaultListen = "127.0.0.1:9092"

// clusterOptions makes the options of n brokers of one cluster out of those of one: node i keeps its data in the folder i
// of the data directory and listens on the port of the first one plus i-1; the controllers' ports follow, on the loopback
// interface. With port 0 all are free ones.
func clusterOptions(o gregor.Options, n int) ([]gregor.Options, error) {
	switch {
	case n < 1 || n > clusterMax:
		return nil, fmt.Errorf("--cluster %d: want 1 to %d", n, clusterMax)
	case o.Advertise != "":
		return nil, errors.New("--advertise names one broker, --cluster starts several")
	}
	host, clients, controllers, err := clusterPorts(o.Listen, n)
	if err != nil {
		return nil, err
	}
	var voters []string
	for i, port := range controllers {
		voters = append(voters, fmt.Sprintf("%d@127.0.0.1:%d", i+1, port))
	}
	list := make([]gregor.Options, n)
	for i := range list {
		list[i] = o
		list[i].Listen, list[i].DataDir = "", filepath.Join(dataDir(o), strconv.Itoa(i+1))
		list[i].Set = append(clusterSettings(n),
			fmt.Sprintf("node.id=%d", i+1), "controller.quorum.voters="+strings.Join(voters, ","),
			fmt.Sprintf("listeners=PLAINTEXT://%s,CONTROLLER://127.0.0.1:%d", net.JoinHostPort(host, strconv.Itoa(clients[i])), controllers[i]))
		list[i].Set = append(list[i].Set, o.Set...)
		if list[i].HTTP, err = portBehind(o.HTTP, i); err != nil {
			return nil, err
		}
		if o.Logger != nil {
			list[i].Logger = o.Logger.With("node", i+1)
		}
	}
	return list, nil
}

// clusterSettings are those that are the same for all nodes: topics have as many replicas as a cluster of this size allows.
// The factors of the internal topics stay unset, so that they follow the cluster when more brokers join.
func clusterSettings(n int) []string {
	return []string{"process.roles=broker,controller", "controller.listener.names=CONTROLLER", "default.replication.factor=" + strconv.Itoa(min(n, 3))}
}

func dataDir(o gregor.Options) string {
	if o.DataDir == "" {
		return "gregor-data"
	}
	return o.DataDir
}

// clusterPorts returns where the brokers and the controllers of a cluster listen.
func clusterPorts(listen string, n int) (host string, clients, controllers []int, err error) {
	if listen == "" {
		listen = defaultListen
	}
	host, first, err := splitPort(listen)
	if err != nil {
		return "", nil, nil, err
	}
	ports, err := portsFrom(host, first, 2*n)
	if err != nil {
		return "", nil, nil, err
	}
	return host, ports[:n], ports[n:], nil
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

// portsFrom returns count ports from first on, or free ones if first is 0.
func portsFrom(host string, first, count int) (ports []int, err error) {
	if first > 0 && first+count-1 > 65535 {
		return nil, fmt.Errorf("port %d: the cluster needs %d ports from there on, and the last one is 65535", first, count)
	}
	for i := range count {
		port := first + i
		if first == 0 {
			ln, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
			if err != nil {
				return nil, err
			}
			defer ln.Close() // after all, so that none comes twice
			port = ln.Addr().(*net.TCPAddr).Port
		}
		ports = append(ports, port)
	}
	return ports, nil
}

// portBehind returns an address with a port that is i higher; "" and port 0 stay as they are.
func portBehind(address string, i int) (string, error) {
	if address == "" {
		return "", nil
	}
	host, port, err := splitPort(address)
	if err != nil || port == 0 {
		return address, err
	}
	return net.JoinHostPort(host, strconv.Itoa(port+i)), nil
}

// startCluster starts all brokers at the same time: those of a new cluster wait for each other. If one fails none is
// left running.
func startCluster(ctx context.Context, options []gregor.Options) ([]*gregor.Broker, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	brokers, errs := make([]*gregor.Broker, len(options)), make([]error, len(options))
	var starting sync.WaitGroup
	for i, o := range options {
		starting.Go(func() {
			if brokers[i], errs[i] = start(ctx, o); errs[i] != nil {
				errs[i] = fmt.Errorf("node %d: %w", i+1, errs[i])
				cancel()
			}
		})
	}
	starting.Wait()
	for i, err := range errs { // of those that were ended the reason is another one's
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

// closeCluster stops brokers at the same time; nil ones did not start.
func closeCluster(ctx context.Context, brokers []*gregor.Broker) error {
	ctx, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()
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

// serveCluster runs brokers until the first of them cannot go on, or ctx ends.
func serveCluster(ctx context.Context, out io.Writer, options []gregor.Options, began time.Time) error {
	brokers, err := startCluster(ctx, options)
	if err != nil {
		return err
	}
	clusterBanner(out, brokers, time.Since(began))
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

func clusterBanner(out io.Writer, brokers []*gregor.Broker, took time.Duration) {
	fmt.Fprintf(out, "gregor %s: %d brokers in one process are ready (%d ms), for trying out\n", version(), len(brokers), took.Milliseconds())
	for _, b := range brokers {
		fmt.Fprintf(out, "  node %d   %s   (data %s)\n%s", b.NodeID(), b.AdvertisedAddr(), strings.Join(b.DataDirs(), ", "), metricsLine(b))
	}
	me, at := invocation(), brokers[0].AdvertisedAddr()
	fmt.Fprintf(out, "try\n  %[1]s topics create greetings -b %[2]s\n  echo hello | %[1]s produce greetings -b %[2]s\n", me, at)
}
