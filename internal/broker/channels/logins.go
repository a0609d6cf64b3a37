package channels

import (
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// OnlySCRAM returns the mechanisms of the listeners for clients if they offer nothing but SCRAM, and otherwise nil. A
// dedicated controller does not know the brokers' listeners, so it assumes both mechanisms.
func (cs *Set) OnlySCRAM(c *config.Broker) (mechanisms []scram.Mechanism) {
	if !c.IsBroker() {
		return []scram.Mechanism{scram.SHA256, scram.SHA512}
	}
	listeners, _ := c.Listeners() // validated at startup
	for _, l := range listeners {
		if l.Controller {
			continue
		}
		ch := cs.Find(l.Name)
		if ch == nil || ch.SASL == nil {
			return nil
		}
		for _, name := range ch.SASL.Mechanisms() {
			m, isSCRAM := scram.ParseMechanism(name)
			if !isSCRAM {
				return nil
			}
			mechanisms = append(mechanisms, m)
		}
	}
	return mechanisms
}

// NodePassword returns the password with which this node logs in to other nodes as a SCRAM user, if it does so.
func (cs *Set) NodePassword(user string, m scram.Mechanism) (password security.Secret, found bool) {
	dialers := []*Dialer{&cs.ToControllers}
	if len(cs.users.image().Brokers()) > 1 {
		dialers = append(dialers, &cs.ToBrokers)
	}
	for _, d := range dialers {
		own := d.credentials.Load()
		if own != nil && d.mechanism == m.String() && own.user == user {
			return own.password, true
		}
	}
	return password, false
}
