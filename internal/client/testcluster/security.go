package testcluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/security/certs"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

const (
	// ownUser is the super user of the nodes and of Layout.Admin. User:ANONYMOUS would not do, because the ACLs would then not
	// apply to the test's clients without SASL.
	ownUser = "test-cluster-admin"

	authorizerKey           = "authorizer.class.name"
	interBrokerMechanismKey = "sasl.mechanism.inter.broker.protocol"

	scramIterations = 4096 // the minimum
)

// prepareSecurity checks the users and ACLs, and creates what the listeners need.
func (l *Layout) prepareSecurity(dir string) (err error) {
	s := l.spec
	if err := checkUsers(s.Users); err != nil {
		return err
	}
	if l.bindings, err = parseACLs(s.ACLs); err != nil {
		return err
	}
	if err := l.checkEffects(); err != nil {
		return err
	}
	hasOtherAddresses := len(s.Listeners) > 0 || s.Settings[advertisedKey] != ""
	secured := l.usesTLS() || l.usesSASL() || l.hasAuthorizer()
	if secured || hasOtherAddresses { // the nodes may be unable to use the test's listeners
		l.own = listener{name: ownListener, protocol: "SASL_PLAINTEXT", host: loopback, ports: make([]int, s.Nodes)}
		l.controller.protocol = cmp.Or(pairs(s.Settings[protocolsKey])[controllerListener], l.own.protocol)
		l.password = rand.Text()
	}
	hasKeystore := s.setsKeyWith("ssl.keystore.location") || s.setsKeyWith("ssl.keystore.key")
	if l.usesTLS() && !hasKeystore {
		return l.writeCertificates(filepath.Join(dir, "certs"))
	}
	return nil
}

func (s Spec) setsKeyWith(part string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(s.Settings)), func(key string) bool { return strings.Contains(key, part) })
}

func (s Spec) namesInterBrokerListener() bool {
	return s.setsKeyWith("inter.broker.listener.name") || s.setsKeyWith("security.inter.broker.protocol")
}

func checkUsers(users map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(users)) {
		switch {
		case name == "" || name == ownUser:
			return fmt.Errorf("%q cannot be the name of a user", name)
		case users[name] == "":
			return fmt.Errorf("user %q has no password", name)
		}
	}
	return nil
}

// parseACLs takes the arguments of gregor acls add, optionally after the word deny.
func parseACLs(lines []string) (all []acl.Binding, _ error) {
	for _, line := range lines {
		words, permission := strings.Fields(line), acl.Allow
		if len(words) == 4 && words[0] == "deny" {
			words, permission = words[1:], acl.Deny
		}
		if len(words) != 3 {
			return nil, fmt.Errorf(`ACL %q: want [deny] USER OPERATIONS RESOURCE, as in "alice read,write topic:orders"`, line)
		}
		bindings, err := admin.ParseBindings(words[0], words[1], words[2])
		if err != nil {
			return nil, fmt.Errorf("ACL %q: %w", line, err)
		}
		for _, b := range bindings {
			b.Host, b.Permission = acl.Wildcard, permission
			all = append(all, b)
		}
	}
	return all, nil
}

func (l *Layout) writeCertificates(dir string) error {
	hosts := []string{"localhost", loopback, "::1"}
	for _, each := range l.clients {
		address := l.advertised(each, 0)
		host := strings.Trim(address[:max(0, strings.LastIndex(address, ":"))], "[]")
		if host != "" && !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	paths, err := certs.Write(dir, []certs.Leaf{{Name: "server", Hosts: hosts}, {Name: "client"}})
	if err != nil {
		return err
	}
	l.CAFile = filepath.Join(dir, certs.CAFile)
	l.serverCertFile, l.ClientCertFile = paths[0], paths[1]
	return nil
}

// addSecurityDefaults adds the settings that the test's own settings may override.
func (l *Layout) addSecurityDefaults(all map[string]string) {
	ownLogin := plainLogin(map[string]string{"username": ownUser, "password": l.password, "user_" + ownUser: l.password})
	acceptOwnUser := func(each listener) {
		all[each.key("sasl.enabled.mechanisms")] = "PLAIN"
		all[each.key("plain.sasl.jaas.config")] = ownLogin
	}
	acceptOwnUser(l.own)
	if !l.spec.namesInterBrokerListener() && !l.spec.setsKeyWith(interBrokerMechanismKey) {
		all["inter.broker.listener.name"] = ownListener
		all[interBrokerMechanismKey] = "PLAIN"
	}
	if _, mapped := pairs(l.spec.Settings[protocolsKey])[controllerListener]; l.isCluster() && !mapped {
		acceptOwnUser(l.controller)
		all["sasl.mechanism.controller.protocol"] = "PLAIN"
	}
	if len(l.spec.Users) > 0 {
		l.addUsers(all)
	}
	if l.spec.ACLs != nil {
		all[authorizerKey] = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	}
	if l.serverCertFile != "" {
		all["ssl.keystore.type"] = "PEM"
		all["ssl.keystore.location"] = l.serverCertFile
		for _, each := range l.clients {
			if each.protocol == "SSL" && !l.spec.setsKeyWith("ssl.client.auth") {
				all[each.key("ssl.client.auth")] = "requested"
			}
		}
		if !l.spec.setsKeyWith("ssl.truststore.location") && !l.spec.setsKeyWith("ssl.truststore.certificates") {
			all["ssl.truststore.type"] = "PEM"
			all["ssl.truststore.location"] = l.CAFile
		}
	}
}

// addUsers lets the users log in with PLAIN. Their credentials for SCRAM are metadata, which Provision creates.
func (l *Layout) addUsers(all map[string]string) {
	options := map[string]string{}
	for name, password := range l.spec.Users {
		options["user_"+name] = password
	}
	all["sasl.enabled.mechanisms"] = "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"
	for _, each := range l.clients {
		if each.usesSASL() {
			all[each.key("plain.sasl.jaas.config")] = plainLogin(options)
		}
	}
}

// key returns the name of a broker key that applies only to l.
func (l listener) key(name string) string {
	return "listener.name." + strings.ToLower(l.name) + "." + name
}

func plainLogin(options map[string]string) string {
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`).Replace
	var text strings.Builder
	text.WriteString("org.apache.kafka.common.security.plain.PlainLoginModule required")
	for _, name := range slices.Sorted(maps.Keys(options)) {
		fmt.Fprintf(&text, ` "%s"="%s"`, escape(name), escape(options[name]))
	}
	return text.String() + ";"
}

// Admin connects to some nodes, given by position, with all rights.
func (l *Layout) Admin(ctx context.Context, nodes []int) (*admin.Client, error) {
	var brokers admin.Brokers
	via := l.clients[0]
	if l.own.name != "" {
		via = l.own
		brokers.Properties = admin.Properties{
			"security.protocol": via.protocol,
			"sasl.mechanism":    "PLAIN",
			"sasl.jaas.config":  plainLogin(map[string]string{"username": ownUser, "password": l.password}),
		}
	}
	for _, node := range nodes {
		brokers.Addresses = append(brokers.Addresses, via.address(node))
	}
	return admin.Connect(ctx, brokers)
}

// Provision creates the users and the ACLs in a new cluster, and returns when all nodes know them.
func (l *Layout) Provision(ctx context.Context) error {
	if len(l.spec.Users)+len(l.bindings) == 0 {
		return nil
	}
	client, err := l.Admin(ctx, []int{0})
	if err != nil {
		return fmt.Errorf("cannot create the users and ACLs: %w", err)
	}
	defer client.Close()
	mechanisms := []scram.Mechanism{scram.SHA256, scram.SHA512}
	for name, password := range l.spec.Users {
		if _, err := client.SetPassword(ctx, name, security.Hide(password), mechanisms, scramIterations); err != nil {
			return fmt.Errorf("cannot create user %q: %w", name, err)
		}
	}
	if len(l.bindings) == 0 {
		return nil
	}
	return client.AddACLs(ctx, l.bindings)
}
