package consolenode

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/web"
)

// This file decides what the console may do for a browser. The console connects from the broker's machine, which can
// reach more listeners than the browser can, and which ACLs may trust more. The browser's user must gain nothing from that.

// Listeners implements web.ConsoleNode.
func (n *consoleNode) Listeners(from web.Browser) (offered []web.ClientListener, _ error) {
	if !n.opts.Running() { // the ACLs may not be loaded
		return nil, web.ErrNotServing
	}
	usable, reason := n.opts.Entrance.Listeners(web.Remote{Browser: from}) // the console lacks the key of the browser's certificate
	for _, l := range n.listeners {
		if slices.ContainsFunc(usable, func(u config.Listener) bool { return u.Name == l.Name }) {
			offered = append(offered, n.describe(l))
		}
	}
	if offered == nil {
		return nil, reason
	}
	return offered, nil
}

// addr returns the address that the listener is bound to.
func (l clientListener) addr() netip.Addr {
	bound, _ := netip.ParseAddrPort(l.bound.Socket.Addr().String())
	return bound.Addr().Unmap().WithZone("")
}

// describe returns a listener as the console sees it. Anonymous sessions use the inter-broker listener if that is
// anonymous too. They have the same principal there, and this node can reach the other brokers' addresses for it.
func (n *consoleNode) describe(l clientListener) web.ClientListener {
	d, via := web.ClientListener{Name: l.Name, Protocol: l.Protocol}, l
	if l.Protocol.SASL() {
		d.Mechanisms, d.DelegationTokens = n.opts.Channels.Find(l.Name).SASL.Mechanisms(), n.config.TokenKey() != ""
		d.GroupOf = n.opts.Channels.Find(l.Name).SASL.GroupOf
		d.SubjectClaim = n.config.Channel(l.Name).OfMechanism("OAUTHBEARER").String("sasl.oauthbearer.sub.claim.name")
	} else if i := slices.IndexFunc(n.listeners, func(o clientListener) bool {
		return o.Name == n.config.InterBrokerListener() && o.Protocol == l.Protocol && !n.opts.Channels.NeedsCertificate(o.Name)
	}); i >= 0 {
		via = n.listeners[i]
	}
	d.Address = via.bound.Advertised()
	d.Dial = func(ctx context.Context, _, address string) (net.Conn, error) { return n.dial(ctx, via, address) }
	return d
}

// CheckAddress implements web.ConsoleNode. The address that other brokers see for the console is unknown, so it assumes
// that every rule that allows some host applies to the console, and that no rule that denies some host does.
func (n *consoleNode) CheckAddress(from web.Browser, p security.Principal) error {
	if from.Local {
		return nil
	}
	addr := from.Addr()
	if n.opts.Channels.Authorizer.IsSuper(&security.Caller{Principal: p}) {
		return nil
	}
	for r := range n.opts.Image().ACLs() {
		if r.Host == acl.Wildcard || p != "" && r.Principal != string(p) && r.Principal != string(security.User(acl.Wildcard)) {
			continue
		}
		if allows := acl.Permission(r.PermissionType) == acl.Allow; !addr.IsValid() || acl.MatchesHost(r.Host, addr) != allows {
			return errors.New("your permissions may depend on your address, because an ACL names a host, but the console would connect from the broker's address")
		}
	}
	return nil
}
