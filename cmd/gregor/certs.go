package main

import (
	"crypto/x509"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/security/certs"
	"github.com/gregor-kafka/gregor/internal/support/properties"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

type certsOptions struct {
	dir                     string
	servers, clients, hosts []string
	days                    int
	hostsGiven, daysGiven   bool
}

func certsCommand() *cobra.Command {
	var o certsOptions
	cmd := &cobra.Command{
		Use:   "certs",
		Short: "Create a certificate authority and certificates for testing TLS",
		Long: `Create TLS certificates in a directory and print the properties that use them. Without --server and
--client, it creates one certificate named server and one named client. If the directory already holds
a certificate authority (CA), that CA signs them. Otherwise a new CA is created. Existing files are
never overwritten: for a certificate that exists, the command prints its properties again.

The private keys are not encrypted. Anyone who can read ` + certs.CAKeyFile + ` can impersonate any user or broker.`,
		Example: `  gregor certs
  gregor certs --client alice,bob
  gregor certs --server b1 --host b1.example.org,192.0.2.1`,
		Args: cobra.NoArgs,
	}
	chosen := addOutputFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		o.hostsGiven, o.daysGiven = cmd.Flags().Changed("host"), cmd.Flags().Changed("days")
		created, err := o.write()
		if err != nil {
			return err
		}
		if created.NewAuthority {
			fmt.Fprintf(cmd.ErrOrStderr(), "created a new certificate authority %s, which no node or client trusts yet; "+
				"to renew a certificate, give the directory of the existing one with --dir\n", created.Authority)
		}
		for _, c := range created.Certificates {
			if c.Existed {
				fmt.Fprintf(cmd.ErrOrStderr(), "using the existing certificate %s\n", c.File)
			}
		}
		return render.Write(cmd.OutOrStdout(), chosen.format, created, createdCerts.text)
	}
	setExitCodes(cmd, "0 on success, 1 if the command failed, 2 for misuse.")
	f := cmd.Flags()
	f.StringVar(&o.dir, "dir", "gregor-certs", "`directory` for the keys and certificates")
	f.StringSliceVar(&o.servers, "server", nil, "`names` of the broker certificates to create")
	f.StringSliceVar(&o.clients, "client", nil, "`names` of the client certificates to create")
	f.StringSliceVar(&o.hosts, "host", []string{"localhost", "127.0.0.1", "::1"}, "host `names` and IP addresses that clients use to reach the brokers")
	f.IntVar(&o.days, "days", 365, "number of days that the certificates are valid")
	return cmd
}

type createdCerts struct {
	Authority    string        `json:"authority"`
	NewAuthority bool          `json:"newAuthority"`
	Expires      time.Time     `json:"expires"` // of the certificate that expires first
	Certificates []createdCert `json:"certificates"`
}

type createdCert struct {
	Role       string             `json:"role"`
	Principal  security.Principal `json:"principal"`
	File       string             `json:"file"`
	Properties []string           `json:"properties"`
	Existed    bool               `json:"existed"` // an earlier command created it
}

func (o certsOptions) write() (created createdCerts, err error) {
	if o.days < 1 || o.days > 3650 {
		return created, usagef("--days %d: want 1 to 3650", o.days)
	}
	if len(o.hosts) == 0 {
		return created, usagef("--host: want at least one name or address")
	}
	if len(o.servers)+len(o.clients) == 0 {
		o.servers, o.clients = []string{"server"}, []string{"client"}
	}
	if o.hostsGiven && len(o.servers) == 0 {
		return created, usagef("--host applies only to broker certificates: add --server NAME, or leave --host out")
	}
	names := slices.Concat(o.servers, o.clients)
	if len(slices.Compact(slices.Sorted(slices.Values(names)))) < len(names) {
		return created, usagef("--server and --client: each name can be given only once")
	}
	if o.dir, err = filepath.Abs(o.dir); err != nil {
		return created, err
	}
	created.Authority = filepath.Join(o.dir, certs.CAFile)
	created.NewAuthority = !certs.HasCA(o.dir)
	var missing []certs.Leaf
	for i, name := range names {
		l := certs.Leaf{Name: name, NotAfter: time.Now().UTC().AddDate(0, 0, o.days).Truncate(time.Second)}
		if i < len(o.servers) {
			l.Hosts = o.hosts
		}
		path, old, err := certs.Find(o.dir, name)
		if err != nil {
			return created, err
		}
		if old == nil {
			missing = append(missing, l)
		} else if l, err = o.reuse(l, old); err != nil {
			return created, fmt.Errorf("%s exists, but %w; delete it or choose another name", path, err)
		}
		created.add(l, path, old != nil)
	}
	if missing != nil {
		_, err = certs.Write(o.dir, missing)
	}
	return created, err
}

// reuse returns the description of an existing certificate in place of l. It fails if a flag asks for something else.
func (o certsOptions) reuse(l certs.Leaf, old *x509.Certificate) (certs.Leaf, error) {
	const day = 24 * time.Hour
	if days := int(old.NotAfter.Sub(old.NotBefore).Round(day) / day); o.daysGiven && days != o.days {
		return l, fmt.Errorf("it was created with --days %d", days)
	}
	l.NotAfter = old.NotAfter
	i := slices.IndexFunc(l.Hosts, func(host string) bool {
		host, _, _ = strings.Cut(host, "%") // certificates list IPv6 addresses without a zone
		return old.VerifyHostname(host) != nil
	})
	if i < 0 {
		return l, nil
	}
	hosts := slices.Clone(old.DNSNames)
	for _, ip := range old.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	if o.hostsGiven || hosts == nil {
		return l, fmt.Errorf("it is not valid for the host %s", l.Hosts[i])
	}
	l.Hosts = hosts
	return l, nil
}

func (m *createdCerts) add(l certs.Leaf, path string, existed bool) {
	if m.Expires.IsZero() || l.NotAfter.Before(m.Expires) {
		m.Expires = l.NotAfter
	}
	role, lines := "client", []string{"security.protocol=SSL"}
	if l.Hosts != nil {
		role, lines = "server", []string{"listeners=SSL://" + net.JoinHostPort(l.Hosts[0], "9093"), "inter.broker.listener.name=SSL", "ssl.client.auth=required"}
	}
	m.Certificates = append(m.Certificates, createdCert{role, security.User("CN=" + l.Name), path, append(lines,
		"ssl.keystore.type=PEM", "ssl.keystore.location="+pathProperty(path),
		"ssl.truststore.type=PEM", "ssl.truststore.location="+pathProperty(m.Authority),
	), existed})
}

// pathProperty escapes a path as the value of a property. The result is ASCII, because Kafka's tools read Latin-1.
func pathProperty(path string) string { return properties.Escape(filepath.ToSlash(path)) }

// text returns the properties of each certificate. The output for a single certificate is a valid properties file.
func (m createdCerts) text() string {
	w := new(strings.Builder)
	fmt.Fprintf(w, "# Valid until %s. Use a server's lines with gregor serve --config, and a client's with --command-config.\n", m.Expires.Format(time.DateOnly))
	for _, c := range m.Certificates {
		fmt.Fprintf(w, "\n# %s %s\n%s\n", c.Role, c.Principal, strings.Join(c.Properties, "\n"))
	}
	return w.String()
}
