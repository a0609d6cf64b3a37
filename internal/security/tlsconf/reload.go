package tlsconf

//lint:file-ignore ST1005 the texts are those of Kafka

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
)

// Reload reads the stores that cfg names and returns a new Context, or c if nothing has changed. c remains usable after
// an error. (Kafka: SslFactory.validateReconfiguration.)
func (c *Context) Reload(cfg config.Channel) (*Context, error) {
	if err := c.checkSettings(cfg); err != nil {
		return nil, err
	}
	o := c.options
	o.Config, o.AnyDate = cfg, false
	next, err := read(o)
	if err != nil {
		return nil, err
	}
	if next.keys.equal(c.keys) && next.trust.equal(c.trust) {
		return c, nil
	}
	if err := c.buildSuccessor(next); err != nil {
		return nil, &rejection{err, c.changedStores(next)}
	}
	return next, nil
}

func (c *Context) buildSuccessor(next *Context) error {
	if err := cmp.Or(checkKept("keystore", c.keys, next.keys), checkKept("truststore", c.trust, next.trust)); err != nil {
		return err
	}
	if err := next.build(); err != nil {
		return err
	}
	if err := cmp.Or(c.checkNames(next), c.checkPeers(next), c.checkRenewal(next)); err != nil {
		return fmt.Errorf("%s: %w", next.keys.name, err)
	}
	return nil
}

// A rejection is an error of Reload that concerns the contents of the new stores.
type rejection struct {
	error
	stores []source
}

func (r *rejection) Unwrap() error { return r.error }

// changedStores returns the stores of next that differ from those of c.
func (c *Context) changedStores(next *Context) (changed []source) {
	if !next.keys.equal(c.keys) {
		changed = append(changed, next.keys)
	}
	if !next.trust.equal(c.trust) {
		changed = append(changed, next.trust)
	}
	return changed
}

// WouldLoadRejected reports whether the step from c to next loads a store for which another Context's Reload has
// returned err.
func (c *Context) WouldLoadRejected(next *Context, err error) bool {
	r, ok := errors.AsType[*rejection](err)
	return ok && slices.ContainsFunc(c.changedStores(next), func(s source) bool {
		return slices.ContainsFunc(r.stores, s.sameContents)
	})
}

// Replace is like Reload, but for node startup. It does not check that cfg is compatible with c, because c may be many
// configuration changes out of date.
func (c *Context) Replace(cfg config.Channel) (*Context, error) {
	o := c.options
	o.Config, o.Unchecked = cfg, false
	next, err := read(o)
	if err != nil {
		return nil, err
	}
	if !c.options.Unchecked && c.checkSettings(cfg) == nil && next.keys.equal(c.keys) && next.trust.equal(c.trust) {
		return c, nil
	}
	if err := next.build(); err != nil {
		return nil, err
	}
	return next, nil
}

func (c *Context) checkSettings(cfg config.Channel) error {
	for _, key := range slices.Concat(classKeys, providerKeys, []string{versionsKey, suitesKey, clientAuthKey, identificationKey, rulesKey}) {
		if before := c.setting(c.options.Config, key); before != c.setting(cfg, key) {
			return invalidValue(cfg, key, fmt.Sprintf("%q as before, because only the keystore and truststore of a running listener can change", before))
		}
	}
	return nil
}

// setting returns the effective value of a key.
func (c *Context) setting(cfg config.Channel, key string) string {
	if c.options.SASL && cfg.Name(key) == clientAuthKey {
		return "none"
	}
	value, _ := cfg.Get(key)
	return value
}

func checkKept(kind string, old, next source) error {
	switch {
	case next.isSet() && !old.isSet():
		return fmt.Errorf("%s: Cannot add SSL %s to an existing listener for which no %[2]s was configured", next.name, kind)
	case old.isSet() && !next.isSet():
		return fmt.Errorf("%s: Cannot remove the SSL %s from an existing listener for which a %[2]s was configured", old.name, kind)
	}
	return nil
}

// checkNames checks that the new certificates keep the distinguished name and the subject alternative names, because
// ACLs and clients depend on them.
func (c *Context) checkNames(next *Context) error {
	const dnKey, sanKey = "ssl.allow.dn.changes", "ssl.allow.san.changes"
	anyDN, anySAN := c.options.Config.Bool(dnKey), c.options.Config.Bool(sanKey)
	olds, news := c.server.Certificates, next.server.Certificates
	if anyDN && anySAN {
		return nil
	}
	if len(olds) != len(news) {
		return fmt.Errorf("Keystore entries do not match, existing store contains %d entries, new store contains %d entries", len(olds), len(news))
	}
	for i := range olds {
		if before, after := subject(olds[i]), subject(news[i]); !anyDN && !strings.EqualFold(before, after) {
			return fmt.Errorf("Keystore DistinguishedName does not match: existing=%q, new=%q (%s is false)", before, after, dnKey)
		}
		before, after := altNames(olds[i].Leaf), altNames(news[i].Leaf)
		if !anySAN && slices.ContainsFunc(before, func(name string) bool { return !slices.Contains(after, name) }) {
			return fmt.Errorf("Keystore SubjectAltNames do not match: existing=%q, new=%q (%s is false)", before, after, sanKey)
		}
	}
	return nil
}

func subject(pair tls.Certificate) string {
	dn, _ := formatDN(pair.Leaf.RawSubject) // cannot fail, because crypto/x509 has parsed it
	return dn
}

func altNames(c *x509.Certificate) []string {
	names := slices.Concat(c.DNSNames, c.EmailAddresses)
	for _, ip := range c.IPAddresses {
		names = append(names, "IP:"+ip.String())
	}
	for _, uri := range c.URIs {
		names = append(names, uri.String())
	}
	return names
}

// checkPeers checks that this broker could still connect to and from brokers that use the old stores. It skips the
// check if the old stores no longer work, for example because they have expired.
func (c *Context) checkPeers(next *Context) error {
	betweenNodes := c.options.InterBroker || c.options.Controller
	if !betweenNodes || checkHandshake(c, c) != nil {
		return nil
	}
	if err := cmp.Or(checkHandshake(c, next), checkHandshake(next, c)); err != nil {
		return fmt.Errorf("brokers with the old and the new stores could not connect to each other (add the new CA to every truststore first, then replace the keystores): %w", err)
	}
	return nil
}

// checkRenewal checks that a keystore that was replaced in its place is not worse than the old one. Kafka does not load
// such a file by itself, so nobody has asked for the change. A keystore at a new location is the operator's choice.
func (c *Context) checkRenewal(next *Context) error {
	replacedInPlace := next.keys.isFile && next.keys.name == c.keys.name && !next.keys.equal(c.keys)
	if !replacedInPlace {
		return nil
	}
	now := time.Now()
	if err := next.checkDates(now); err != nil && c.checkDates(now) == nil {
		return err
	}
	// The clients' trust stores are unknown. If the node's own has accepted the old certificate, theirs are probably the same.
	if c.trustsOwnIssuer() && !next.trustsOwnIssuer() {
		return errors.New("the new certificate is signed by a CA that the truststore lacks " +
			"(add the new CA to every truststore first, then replace the keystores)")
	}
	return nil
}

// trustsOwnIssuer reports whether the truststore has the CA of the keystore's first certificate, whatever their dates.
func (c *Context) trustsOwnIssuer() bool {
	if !c.keys.isSet() {
		return false
	}
	chain := c.chains[:len(c.server.Certificates[0].Certificate)]
	return slices.ContainsFunc(chain, func(cert *x509.Certificate) bool {
		return slices.ContainsFunc(c.trusted, func(ca *x509.Certificate) bool { return isSignedBy(cert, ca) })
	})
}
