package admin

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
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
}

// LoadUsage asks the brokers for their clients. A failure becomes part of the descriptions, because it must not stop a plan.
func (c *Client) LoadUsage(ctx context.Context) Usage {
	list, err := c.ListClients(ctx, "", "")
	return Usage{list, err}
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

// OfTopic describes the clients that have written or read a topic.
func (u Usage) OfTopic(name string) UsedBy {
	isTopic := func(topic string) bool { return topic == name }
	return u.describe("topic "+name, func(c *ClientInfo) string { return activity(c, isTopic, true, true) })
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

// describe lists the clients for which use returns a text.
func (u Usage) describe(resource string, use func(*ClientInfo) string) (by UsedBy) {
	const shown = 10
	if u.err != nil {
		return UsedBy{Summary: fmt.Sprintf("the clients of %s are unknown: %s", resource, ErrorText(u.err))}
	}
	count := 0
	for i := range u.list.Clients {
		c := &u.list.Clients[i]
		text := use(c)
		if text == "" {
			continue
		}
		count++
		if count <= shown {
			by.Details = append(by.Details, fmt.Sprintf("%q with client ID %q on %s %s", c.User(), c.ClientID, c.Address, text))
		}
	}
	if count > shown {
		by.Details = append(by.Details, fmt.Sprintf(`and %d more; see "gregor clients"`, count-shown))
	}
	by.Found = count > 0
	by.Summary = resource + " is used by:"
	switch {
	case by.Found:
	case len(u.list.Warnings) > 0:
		by.Summary = "the clients of " + resource + " are not all known:"
	default:
		by.Summary = fmt.Sprintf("no client has used %s since %s", resource, u.list.Since.Format(time.RFC3339))
	}
	by.Details = append(by.Details, u.list.Warnings...)
	return by
}
