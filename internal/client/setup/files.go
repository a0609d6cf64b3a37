package setup

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/security/certs"
	"github.com/gregor-kafka/gregor/internal/support/properties"
)

// This file has the contents of the files. folder.go writes them.

// The files that other code names, relative to the cluster's folder or to that of a node.
const (
	AdminConfig      = "admin/client.properties"
	AdminPassword    = "admin/password"
	PrometheusConfig = "monitoring/prometheus.yml"
	ServerConfig     = "server.properties"
	BackupConfig     = "backup.properties"
	InstallScript    = "install.sh"

	stateFile   = "cluster.json"
	caDir       = "ca"
	tokenFile   = "monitoring/token"
	targetsFile = "monitoring/targets.json"
	keyFile     = "node.pem"
)

// AdminUser is the cluster's first user.
const AdminUser = "admin"

const (
	nodeSubject = "gregor-node"

	// backupAgeMax notices one missed nightly backup.
	backupAgeMax = 36 * time.Hour
)

//go:embed install.sh
var installScript string

// alertRules is a copy, because a package can embed only its own files.
//
//go:generate cp ../../../deploy/monitoring/alerts.yaml alerts.yaml
//go:embed alerts.yaml
var alertRules string

// A files has the contents of files by their paths, with slashes.
type files map[string]string

// The secrets are the same on all nodes.
type secrets struct {
	ca        *certs.CA
	token     string
	firstUser string // only for the controllers, which are never added later
}

// onNode returns the path under which a node finds one of its files, as the value of a property.
func (c *Cluster) onNode(n Node, name string) string {
	if c.InPlace {
		return properties.Escape(filepath.ToSlash(c.Path(n.Folder(), name)))
	}
	return path.Join(serviceConfigDir, name)
}

func (c *Cluster) nodeFiles(n Node, s secrets) (files, error) {
	key, err := issue(n, s.ca)
	if err != nil {
		return nil, err
	}
	f := files{ServerConfig: c.serverProperties(n, s), keyFile: key, certs.CAFile: string(s.ca.CertPEM())}
	if c.Backup != "" && n == c.Nodes[0] {
		f[BackupConfig] = c.backupProperties(n)
	}
	if c.InPlace {
		return f, nil
	}
	// A checkout on Windows may have given the script other line ends.
	f[InstallScript] = strings.ReplaceAll(installScript, "\r\n", "\n")
	if f[BackupConfig] != "" {
		f["backup.env"] = c.backupEnvironment(n)
	}
	return f, nil
}

// certificateExpiry returns when a certificate that a CA issues now expires.
func certificateExpiry(ca *certs.CA) time.Time {
	return slices.MinFunc([]time.Time{time.Now().AddDate(1, 0, 0), ca.NotAfter()}, time.Time.Compare).UTC()
}

// issue returns a new key of a node, followed by its certificate.
func issue(n Node, ca *certs.CA) (string, error) {
	cert, key, err := ca.Issue(certs.Leaf{Name: nodeSubject, Hosts: []string{n.Host}, NotAfter: certificateExpiry(ca)})
	return string(key) + string(cert), err
}

func (n Node) listeners() string {
	list := "CLIENTS://" + n.address(clientPort) + ",BROKERS://" + n.address(brokerPort)
	if n.Controller {
		list += ",CONTROLLER://" + n.address(controllerPort)
	}
	return list
}

func (c *Cluster) serverProperties(n Node, s secrets) string {
	roles := "broker"
	if n.Controller {
		roles = "broker,controller"
	}
	data := serviceDataDir
	if c.InPlace {
		data = c.onNode(n, "data")
	}
	// On its own machine, a node's name may resolve to loopback, or to an address that a router translates.
	bound := n
	if !c.InPlace && !n.isLoopback() {
		bound.Host = ""
	}
	text := fmt.Sprintf(`# Node %d of the cluster %s. "gregor config explain KEY" describes a key.
node.id=%[1]d
process.roles=%[3]s
log.dirs=%s
controller.quorum.bootstrap.servers=%s
# A node that starts before the others waits for them.
initial.broker.registration.timeout.ms=2147483647

# Applications log in to CLIENTS with a password. Nodes log in to the other listeners with their certificates.
listeners=%s
advertised.listeners=%s
listener.security.protocol.map=CLIENTS:SASL_SSL,BROKERS:SSL,CONTROLLER:SSL
inter.broker.listener.name=BROKERS
controller.listener.names=CONTROLLER
listener.name.brokers.ssl.client.auth=required
listener.name.controller.ssl.client.auth=required
sasl.enabled.mechanisms=SCRAM-SHA-512
%s
# Users can do only what an ACL allows. The certificates of all nodes have the same subject.
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:%s;User:CN=%s
`, n.ID, c.Name, roles, data, strings.Join(addresses(c.Controllers(), controllerPort), ","),
		bound.listeners(), n.listeners(), c.storeProperties(n), AdminUser, nodeSubject)
	if n.Controller {
		text += "gregor.add.scram=" + s.firstUser + "\n"
	}
	text += fmt.Sprintf(`
# Metrics, health checks and the web console.
gregor.http.listener=%s
gregor.http.tls=true
gregor.http.token=%s
`, bound.address(httpPort), s.token)
	if c.Backup != "" {
		text += fmt.Sprintf("\n# The cluster is unhealthy if the nightly backup is overdue.\ngregor.backup.max.age.ms=%d\n",
			backupAgeMax.Milliseconds())
	}
	return text
}

func (c *Cluster) storeProperties(n Node) string {
	return fmt.Sprintf(`ssl.keystore.type=PEM
ssl.keystore.location=%s
ssl.truststore.type=PEM
ssl.truststore.location=%s
`, c.onNode(n, keyFile), c.onNode(n, certs.CAFile))
}

// BackupBrokers returns the bootstrap servers of the backup, which logs in as a node.
func (c *Cluster) BackupBrokers() string { return strings.Join(addresses(c.Nodes, brokerPort), ",") }

func (c *Cluster) backupProperties(n Node) string {
	return "# The backup logs in with the node's certificate.\nsecurity.protocol=SSL\n" + c.storeProperties(n)
}

func (c *Cluster) backupEnvironment(n Node) string {
	return fmt.Sprintf(`# The settings of gregor-backup.service. Add the store's credentials, unless the machine has a role.
BACKUP_URL='%s'
GREGOR_BROKER=%s
GREGOR_COMMAND_CONFIG=%s
`, c.Backup, c.BackupBrokers(), c.onNode(n, BackupConfig))
}

// sharedFiles returns the files of a new cluster that belong to no node.
func (c *Cluster) sharedFiles(s secrets, password string) files {
	ca := string(s.ca.CertPEM())
	return files{
		".gitignore":                      "# This folder has the cluster's secrets.\n*\n",
		path.Join(caDir, certs.CAFile):    ca,
		path.Join(caDir, certs.CAKeyFile): string(s.ca.KeyPEM()),

		AdminPassword: password + "\n",
		AdminConfig: fmt.Sprintf(`bootstrap.servers=%s
security.protocol=SASL_SSL
ssl.truststore.type=PEM
ssl.truststore.location=%s
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="%s" password="%s";
`, strings.Join(c.Brokers(), ","), properties.Escape(filepath.ToSlash(c.Path(caDir, certs.CAFile))), AdminUser, password),

		tokenFile:                    s.token + "\n",
		"monitoring/" + certs.CAFile: ca,
		targetsFile:                  c.targets(),
		"monitoring/alerts.yaml":     alertRules,
		PrometheusConfig: `# The other files are found beside this one.
rule_files: [alerts.yaml]
scrape_configs:
  - job_name: gregor
    scheme: https
    tls_config: {ca_file: ca.crt}
    authorization: {credentials_file: token}
    file_sd_configs: [{files: [targets.json]}]
`,
	}
}

// targets returns the nodes in the format of Prometheus' file-based discovery.
func (c *Cluster) targets() string {
	return indented([]map[string][]string{{"targets": addresses(c.Nodes, httpPort)}})
}

func indented(value any) string {
	text, _ := json.MarshalIndent(value, "", "  ") // its types cannot fail
	return string(text) + "\n"
}
