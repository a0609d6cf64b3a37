package admin

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/security/clientauth"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/properties"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// An Application is a client program, with the resources that it uses. A name that ends in * is a prefix.
type Application struct {
	User             string
	Writes, Reads    []string // topics
	Groups           []string // if it reads, the default is the group with the user's name
	TransactionalIDs []string
}

// Bindings returns the ACLs that the application needs.
func (a Application) Bindings() (list []acl.Binding, _ error) {
	// The name becomes part of a principal, a JAAS entry and a properties file, which each give some characters a meaning.
	const plain = "abcdefghijklmnopqrstuvwxyz0123456789._-@"
	if a.User == "" || strings.Trim(strings.ToLower(a.User), plain) != "" {
		return nil, fmt.Errorf("invalid user %q: want letters, digits, '.', '_', '-' and '@'", a.User)
	}
	groups := a.Groups
	if len(groups) == 0 && len(a.Reads) > 0 {
		groups = []string{a.User}
	}
	for _, grant := range []struct {
		operations, kind string
		names            []string
	}{
		{"write", "topic", a.Writes},
		{"read", "topic", a.Reads},
		{"read", "group", groups},
		{"write", "transactional-id", a.TransactionalIDs},
	} {
		for _, name := range grant.names {
			parsed, err := ParseBindings(a.User, grant.operations, grant.kind+":"+name)
			if err != nil {
				return nil, err
			}
			b := parsed[0]
			b.Host, b.Permission = acl.Wildcard, acl.Allow
			if err := CheckNewACL(b); err != nil {
				return nil, err
			}
			list = append(list, b)
		}
	}
	return list, nil
}

// An AddedApplication has all that an application needs to connect.
type AddedApplication struct {
	User       string   `json:"user"`
	Password   string   `json:"password"`
	ACLs       []ACL    `json:"acls"`
	Java       []string `json:"java"` // lines of a properties file
	Librdkafka []string `json:"librdkafka"`
}

// An endpoint is how an application reaches the cluster.
type endpoint struct {
	brokers   []string
	protocol  security.Protocol
	mechanism scram.Mechanism
	authority string // the path of a PEM file, or ""
}

// AddApplication creates the ACLs and then the user of an application, with a generated password. It never changes an
// existing user, so it can be repeated after a failure. The application connects as via does.
func (c *Client) AddApplication(ctx context.Context, via Brokers, a Application) (*AddedApplication, error) {
	bindings, err := a.Bindings()
	if err != nil {
		return nil, err
	}
	e, err := c.endpointOf(ctx, via)
	if err != nil {
		return nil, err
	}
	switch _, err := c.ListUsers(ctx, a.User); {
	case err == nil:
		return nil, fmt.Errorf(`user %q exists; "gregor acls add" gives it more rights, and "gregor users add" a new password`, a.User)
	case !errors.Is(err, kerr.ResourceNotFound):
		return nil, err
	}
	if err := c.AddACLs(ctx, bindings); err != nil {
		return nil, err
	}
	added := &AddedApplication{User: a.User, Password: rand.Text()}
	if _, err := c.SetPassword(ctx, a.User, security.Hide(added.Password), []scram.Mechanism{e.mechanism}, 0); err != nil {
		return nil, err
	}
	for _, b := range bindings {
		added.ACLs = append(added.ACLs, ACL{Binding: b})
	}
	added.describe(e)
	return added, nil
}

func (c *Client) endpointOf(ctx context.Context, via Brokers) (e endpoint, _ error) {
	own, err := via.loadConfig()
	if err != nil {
		return e, err
	}
	if !own.protocol.SASL() {
		return e, errors.New("this connection's listener takes no passwords; connect to the one that the application will use")
	}
	settings, err := via.readSettings()
	if err != nil {
		return e, err
	}
	name, _ := clientauth.MechanismName(settings)
	mechanism, isSCRAM := scram.ParseMechanism(name)
	if !isSCRAM {
		mechanism = scram.SHA512
	}
	e = endpoint{protocol: own.protocol, mechanism: mechanism}
	if e.protocol.TLS() && strings.EqualFold(settings.String("ssl.truststore.type"), "PEM") {
		e.authority = settings.String("ssl.truststore.location")
	}
	m, err := c.adm().BrokerMetadata(ctx)
	for _, b := range m.Brokers {
		e.brokers = append(e.brokers, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
	}
	slices.Sort(e.brokers)
	return e, err
}

// describe adds the settings of the client libraries.
func (a *AddedApplication) describe(e endpoint) {
	common := []string{
		"bootstrap.servers=" + strings.Join(e.brokers, ","),
		fmt.Sprint("security.protocol=", e.protocol),
		fmt.Sprint("sasl.mechanism=", e.mechanism),
	}
	a.Java = append(slices.Clone(common), fmt.Sprintf(
		"sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=%q password=%q;",
		a.User, a.Password))
	a.Librdkafka = append(common, "sasl.username="+a.User, "sasl.password="+a.Password)
	if e.authority != "" {
		a.Java = append(a.Java, "ssl.truststore.type=PEM", "ssl.truststore.location="+properties.Escape(e.authority))
		a.Librdkafka = append(a.Librdkafka, "ssl.ca.location="+e.authority)
	}
}
