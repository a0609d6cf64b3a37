package admin

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// A Usage tells the plan of a deletion which clients it would affect.
type Usage struct {
	list *Clients // nil if err is set
	err  error

	groups func() []GroupSummary // loads them once
}

// LoadUsage asks the brokers for their clients. A failure becomes part of the descriptions, because it must not stop a plan.
func (c *Client) LoadUsage(ctx context.Context) Usage {
	list, err := c.ListClients(ctx, "", "")
	groups := sync.OnceValue(func() []GroupSummary {
		groups, _, _ := c.SummarizeGroups(ctx, LagOptions{}) // the list of clients names the brokers that do not respond
		return groups
	})
	return Usage{list, err, groups}
}

// A UsedBy describes the clients of one resource.
type UsedBy struct {
	Summary string
	Details []string // the clients, and why there may be more
	Found   bool     // there are clients
}

// String returns the summary, with an indented line for each detail.
func (u UsedBy) String() string {
	return strings.Join(slices.Concat([]string{u.Summary}, u.Details), "\n  ")
}

// OfTopic describes the clients that have written or read a topic, and the groups that have offsets in it, because
// those outlast a broker's restart.
func (u Usage) OfTopic(name string) UsedBy {
	isTopic := func(topic string) bool { return topic == name }
	return u.describe("topic "+name, func(c *ClientInfo) string { return activity(c, isTopic, true, true) }, u.groupsOf(name)...)
}

func (u Usage) groupsOf(topic string) (lines []string) {
	if u.err != nil {
		return nil
	}
	for _, g := range u.groups() {
		if slices.ContainsFunc(g.Topics, func(t GroupTopic) bool { return t.Topic == topic }) {
			lines = append(lines, fmt.Sprintf("group %q", g.Group.Group))
		}
	}
	return lines
}

// OfUser describes the clients of a user.
func (u Usage) OfUser(user string) UsedBy {
	principal := string(principalOf(user))
	return u.describe("user "+user, func(c *ClientInfo) string {
		if c.Principal != principal {
			return ""
		}
		return presence(c)
	})
}

// OfACL describes the clients that an ACL has allowed to write or read. The brokers do not record other operations, so
// for those it names all clients to which the ACL applies. Other ACLs may allow the same.
func (u Usage) OfACL(b acl.Binding) UsedBy {
	if b.Permission != acl.Allow {
		return UsedBy{}
	}
	writes := b.Operation == acl.Write || b.Operation == acl.All
	reads := b.Operation == acl.Read || b.Operation == acl.All
	isRecorded := b.Type == acl.Topic && (writes || reads)
	return u.describe("ACL "+b.String(), func(c *ClientInfo) string {
		switch {
		case !appliesTo(b, c):
			return ""
		case isRecorded:
			return activity(c, b.Covers, writes, reads)
		}
		return "may need it, and " + presence(c)
	})
}

func appliesTo(b acl.Binding, c *ClientInfo) bool {
	isUser := string(b.Principal) == c.Principal || b.Principal == security.User(acl.Wildcard)
	addr, _ := netip.ParseAddr(c.Address)
	host, _ := netip.ParseAddr(b.Host)
	block, _ := netip.ParsePrefix(b.Host)
	isHost := b.Host == acl.Wildcard || host == addr || block.Contains(addr)
	return isUser && isHost
}

func presence(c *ClientInfo) string {
	if c.Connections > 0 {
		return "is connected"
	}
	return "was last seen " + Ago(c.LastSeen)
}

// Ago returns the age of a broker's time, whose clock may be ahead of this one.
func Ago(t time.Time) string { return human.Ago(max(time.Since(t), 0).Truncate(time.Second)) }

// activity says what a client has done to the selected topics, or returns "".
func activity(c *ClientInfo, selects func(topic string) bool, writes, reads bool) string {
	var done []string
	add := func(verb string, uses []extension.TopicUse) {
		var last extension.TopicUse
		for _, u := range uses {
			if selects(u.Topic) && !u.LastUsed.Before(last.LastUsed) {
				last = u
			}
		}
		if last.Topic != "" {
			done = append(done, fmt.Sprintf("last %s %s %s", verb, last.Topic, Ago(last.LastUsed)))
		}
	}
	if writes {
		add("wrote", c.Writes)
	}
	if reads {
		add("read", c.Reads)
	}
	if len(done) > 0 && c.Connections > 0 {
		done = append(done, presence(c))
	}
	return strings.Join(done, " and ")
}

// describe lists the clients for which use returns a text, and then other users of a resource.
func (u Usage) describe(resource string, use func(*ClientInfo) string, others ...string) (by UsedBy) {
	if u.err != nil {
		return UsedBy{Summary: fmt.Sprintf("the clients of %s are unknown: %s", resource, ErrorText(u.err))}
	}
	var clients []string
	for i := range u.list.Clients {
		c := &u.list.Clients[i]
		if text := use(c); text != "" {
			clients = append(clients, fmt.Sprintf("%q with client ID %q on %s %s", c.User(), c.ClientID, c.Address, text))
		}
	}
	since := u.list.Since.Format(time.RFC3339)
	by.Details = slices.Concat(firstLines(clients, "gregor clients"), firstLines(others, "gregor groups list"), u.list.Warnings)
	by.Found = len(clients)+len(others) > 0
	switch {
	case by.Found:
		by.Summary = resource + " is used by:"
		by.Details = append(by.Details, "clients from before "+since+" are not known")
	case len(u.list.Warnings) > 0:
		by.Summary = "the clients of " + resource + " are not all known:"
	default:
		by.Summary = fmt.Sprintf("no client has used %s since %s", resource, since)
	}
	return by
}

// firstLines shortens a list, and names the command that shows all of it.
func firstLines(lines []string, command string) []string {
	const shown = 10
	if len(lines) <= shown {
		return lines
	}
	return append(lines[:shown], fmt.Sprintf("and %d more; see %q", len(lines)-shown, command))
}
