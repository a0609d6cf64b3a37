package config

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
)

// A Voter is an item of controller.quorum.voters: who votes on the metadata, and where it listens for
// the others.
type Voter struct {
	ID   int32
	Host string
	Port int
}

// Addr is host:port.
func (v Voter) Addr() string { return net.JoinHostPort(v.Host, strconv.Itoa(v.Port)) }

// QuorumVoters reads controller.quorum.voters.
func (b *Broker) QuorumVoters() ([]Voter, error) {
	const key = "controller.quorum.voters"
	var voters []Voter
	for _, item := range b.List(key) {
		id, address, found := strings.Cut(strings.TrimSpace(item), "@")
		n, err := strconv.ParseInt(id, 10, 32)
		host, port, addressErr := parseHostPort(address)
		if !found || err != nil || n < 0 || addressErr != nil || port == 0 || host == "" {
			return nil, fmt.Errorf("%s: %q: want id@host:port", key, item)
		}
		if slices.ContainsFunc(voters, func(v Voter) bool { return v.ID == int32(n) }) {
			return nil, fmt.Errorf("%s=%s: two voters have the id %d", key, strings.Join(b.List(key), ","), n)
		}
		voters = append(voters, Voter{int32(n), host, port})
	}
	return voters, nil
}

// A Membership is the part that a node has in the quorum.
type Membership int

// The parts.
const (
	Alone    Membership = iota // it decides, and listens for no other node
	Votes                      // it is one of controller.quorum.voters
	Observes                   // it is a broker that follows the voters
)

// Membership is Alone unless gregor.preview.cluster is true: until issue 11 is done nobody gets a cluster who has not asked
// for it by name. What is Alone here and names other nodes package ownership refuses.
func (b *Broker) Membership() Membership {
	switch {
	case !b.Bool("gregor.preview.cluster") || b.Bool("gregor.take.over.as.only.voter"):
		return Alone
	case b.isVoter():
		return Votes
	case slices.Contains(b.List("process.roles"), "controller"):
		return Alone
	case len(b.List("controller.quorum.voters"))+len(b.List("controller.quorum.bootstrap.servers")) > 0:
		return Observes
	}
	return Alone
}

func (b *Broker) isVoter() bool {
	voters, _ := b.QuorumVoters() // checkVoters says what is wrong
	return slices.ContainsFunc(voters, func(v Voter) bool { return int(v.ID) == b.Int("node.id") })
}

// IsBroker reports whether process.roles has that role, as it has when it is not set.
func (b *Broker) IsBroker() bool {
	roles := b.List("process.roles")
	return len(roles) == 0 || slices.Contains(roles, "broker")
}

// checkVoters holds what a node needs that has others beside it.
func (b *Broker) checkVoters() error {
	voters, err := b.QuorumVoters()
	if err != nil {
		return err
	}
	switch b.Membership() {
	case Observes:
		return cmp.Or(b.checkObserver(), b.checkControllerProtocols())
	case Votes:
		return cmp.Or(b.checkReachable(), b.checkControllerProtocols())
	}
	if len(voters) > 1 && b.isVoter() {
		return b.checkReachable()
	}
	return nil
}

func (b *Broker) checkReachable() error {
	listeners, err := b.Listeners()
	if err == nil && !slices.ContainsFunc(listeners, func(l Listener) bool { return l.Controller }) {
		err = fmt.Errorf("controller.quorum.voters=%s: the other voters have to reach node.id=%d: want a listener in listeners that controller.listener.names names",
			strings.Join(b.List("controller.quorum.voters"), ","), b.Int("node.id"))
	}
	return err
}

func (b *Broker) checkObserver() error {
	const key = "controller.quorum.bootstrap.servers"
	for _, address := range b.List(key) {
		if host, port, err := parseHostPort(address); err != nil || host == "" || port == 0 {
			return fmt.Errorf("%s: %q: want host:port", key, address)
		}
	}
	if !b.IsSet("node.id") {
		return errors.New("node.id is not set: a broker that joins a cluster wants a number that no other node of it has")
	}
	return nil
}

// checkControllerProtocols refuses to speak in the clear where the operator has asked for more.
func (b *Broker) checkControllerProtocols() error {
	protocols, err := parseProtocolMap(b.String("listener.security.protocol.map"))
	for _, name := range b.List("controller.listener.names") {
		if protocol, ok := protocols[strings.ToUpper(name)]; ok && protocol != "PLAINTEXT" {
			return fmt.Errorf("controller.listener.names: listener %s uses %s, which gregor does not speak yet: want PLAINTEXT", name, protocol)
		}
	}
	return err
}
