package setup

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// A Cluster is what an operator has asked for.
type Cluster struct {
	Name    string `json:"name"`
	Nodes   []Node `json:"nodes"`
	Backup  string `json:"backup,omitempty"`  // a URL or an absolute path
	InPlace bool   `json:"inPlace,omitempty"` // the nodes run in their folders, and not as the package's service

	dir string // absolute
}

// A Node is one machine of a Cluster. Each is a broker.
type Node struct {
	ID         int    `json:"id"`
	Host       string `json:"host"`
	Controller bool   `json:"controller,omitempty"`
}

const (
	clientPort     = 9092
	controllerPort = 9093
	brokerPort     = 9094
	httpPort       = 9644

	// The places of the deb and the rpm.
	serviceConfigDir = "/etc/gregor"
	serviceDataDir   = "/var/lib/gregor"

	// QuorumSize is the fewest controllers that tolerate a failure. Two would tolerate none, so a smaller cluster has one.
	QuorumSize = 3
)

// New returns a cluster of hosts whose files belong in dir.
func New(dir, name string, hosts []string, backup string, inPlace bool) (c *Cluster, err error) {
	c = &Cluster{Name: name, InPlace: inPlace}
	if c.dir, err = filepath.Abs(dir); err != nil {
		return nil, err
	}
	if _, err := c.addHosts(hosts); err != nil {
		return nil, err
	}
	controllers := 1
	if len(c.Nodes) >= QuorumSize {
		controllers = QuorumSize
	}
	for i := range controllers {
		c.Nodes[i].Controller = true
	}
	if backup != "" {
		err = c.setBackup(backup)
	}
	return c, err
}

// addHosts appends a broker for each host, and returns the new ones.
func (c *Cluster) addHosts(hosts []string) ([]Node, error) {
	before := len(c.Nodes)
	for _, given := range hosts {
		host, err := parseHost(given)
		if err != nil {
			return nil, err
		}
		if i := slices.IndexFunc(c.Nodes, func(n Node) bool { return n.Host == host }); i >= 0 {
			return nil, fmt.Errorf("%s is node %d already", host, c.Nodes[i].ID)
		}
		id := 1
		for _, n := range c.Nodes {
			id = max(id, n.ID+1)
		}
		c.Nodes = append(c.Nodes, Node{ID: id, Host: host})
	}
	local := slices.IndexFunc(c.Nodes, Node.isLoopback)
	isMixed := local >= 0 && slices.ContainsFunc(c.Nodes, func(n Node) bool { return !n.isLoopback() })
	switch {
	case isMixed:
		return nil, fmt.Errorf("the other machines cannot reach %s; name each node as they and the clients reach it",
			c.Nodes[local].Host)
	case local >= 0 && len(c.Nodes) > 1 && !c.InPlace:
		return nil, errors.New("a machine runs one service, so several nodes on loopback addresses need --in-place")
	}
	return c.Nodes[before:], nil
}

// hostName has no underscore, because Java rejects a certificate for such a name. Its last label is not a number, so
// that a mistyped IP address is not taken for a name.
var hostName = regexp.MustCompile(`^([a-z0-9]([a-z0-9-]*[a-z0-9])?\.)*([a-z0-9][a-z0-9-]*)?[a-z]([a-z0-9-]*[a-z0-9])?$`)

func parseHost(text string) (string, error) {
	ip, err := netip.ParseAddr(strings.Trim(text, "[]"))
	name := strings.ToLower(strings.TrimSuffix(text, "."))
	switch isIP := err == nil; {
	case isIP && (ip.IsUnspecified() || ip.IsMulticast() || ip.Zone() != ""):
		return "", fmt.Errorf("host %q: want an address at which other machines reach the node", text)
	case isIP:
		return ip.Unmap().String(), nil
	case !hostName.MatchString(name):
		return "", fmt.Errorf("host %q: want a host name of letters, digits, '-' and '.', or an IP address, without a port", text)
	}
	return name, nil
}

func (c *Cluster) setBackup(location string) error {
	place, err := archive.ParseURL(location)
	if err != nil {
		return err
	}
	if place.IsFolder() {
		location = place.Folder
	}
	isOnNode := place.IsFolder() && !c.InPlace
	switch onNode := path.Clean(filepath.ToSlash(location)); {
	case strings.ContainsAny(location, `'"`) || strings.ContainsFunc(location, human.Unsafe):
		return fmt.Errorf("--backup %q: want no quotes or control characters", location)
	case isOnNode && !path.IsAbs(onNode):
		return fmt.Errorf("--backup %q: want a URL, or the absolute path of a folder on %s", location, c.Nodes[0].Host)
	case isOnNode && strings.HasPrefix(onNode+"/", serviceDataDir+"/"):
		return fmt.Errorf("--backup %q: want a place outside the node's data directory", location)
	case isOnNode:
		location = onNode
	case place.IsFolder():
		location, err = filepath.Abs(location)
	}
	c.Backup = location
	return err
}

func (n Node) isLoopback() bool {
	ip, err := netip.ParseAddr(n.Host)
	return n.Host == "localhost" || err == nil && ip.IsLoopback()
}

func (n Node) address(port int) string { return net.JoinHostPort(n.Host, strconv.Itoa(port)) }

// Folder returns the name of a node's folder. It has no colon, which scp and Windows would not accept, and cannot be
// that of another folder of the cluster.
func (n Node) Folder() string { return "node-" + strings.ReplaceAll(n.Host, ":", "_") }

// Controllers returns the nodes that are controllers.
func (c *Cluster) Controllers() []Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n Node) bool { return !n.Controller })
}

func addresses(nodes []Node, port int) (list []string) {
	for _, n := range nodes {
		list = append(list, n.address(port))
	}
	return list
}

// Brokers returns the bootstrap servers of clients.
func (c *Cluster) Brokers() []string { return addresses(c.Nodes, clientPort) }

// ConsoleURL returns the address of the first node's web console.
func (c *Cluster) ConsoleURL() string { return "https://" + c.Nodes[0].address(httpPort) + "/console/" }

// Path returns the absolute path of a file in the cluster's folder.
func (c *Cluster) Path(names ...string) string { return filepath.Join(c.dir, filepath.Join(names...)) }
