package render

import (
	"fmt"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// ACLs returns a table with one row per ACL.
func ACLs(list []admin.ACL) string {
	return table("PERMISSION,PRINCIPAL,HOST,OPERATION,TYPE,PATTERN,NAME", list, func(a admin.ACL) []any {
		return []any{a.Permission, a.Principal, a.Host, a.Operation, a.Type, a.Kind, a.Name}
	})
}

// kafkaACLFlags are the options by which kafka-acls.sh selects a resource.
var kafkaACLFlags = map[acl.ResourceType]string{
	acl.Topic: "topic", acl.Group: "group", acl.TransactionalID: "transactional-id", acl.DelegationToken: "delegation-token", acl.User: "user-principal",
}

// ACLCommands returns, for each ACL, the kafka-acls.sh command line that creates it.
func ACLCommands(list []admin.ACL) string {
	return lines(list, func(a admin.ACL) string {
		resource := "cluster"
		if a.Type != acl.Cluster {
			resource = kafkaACLFlags[a.Type] + "=" + shellQuote(a.Name)
		}
		return fmt.Sprintf(`kafka-acls.sh --bootstrap-server "$BROKER" --add --%s-principal=%s --%[1]s-host=%[3]s --operation %v --resource-pattern-type %v --%s`,
			strings.ToLower(a.Permission.String()), shellQuote(string(a.Principal)), shellQuote(a.Host), a.Operation, a.Kind, resource)
	})
}

func shellQuote(s string) string { return human.ShellQuote(human.Printable(s)) }

// AddedACLs returns one line per ACL.
func AddedACLs(list []admin.ACL) string {
	return lines(list, func(a admin.ACL) string { return fmt.Sprint("added: ", a.Binding) })
}

// RemovedACLs returns one line per ACL.
func RemovedACLs(list []admin.ACL) string {
	return lines(list, func(a admin.ACL) string { return fmt.Sprint("removed: ", a.Binding) })
}

// ACLDecisions returns one line per operation.
func ACLDecisions(list []*admin.ACLDecision) string {
	return lines(list, func(d *admin.ACLDecision) string { return d.Operation + " is " + d.Why })
}

// Users returns a table with one row per credential.
func Users(list []admin.Credential) string {
	return table("USER,MECHANISM,ITERATIONS", list, func(c admin.Credential) []any { return []any{c.User, c.Mechanism, c.Iterations} })
}

// SetCredentials returns one line per credential, which says what happens to its sessions.
func SetCredentials(list []admin.Credential) string {
	return lines(list, func(c admin.Credential) string {
		set := fmt.Sprintf("set %s of %q", c.Mechanism, c.User)
		if effect := c.Effect(); effect != "" {
			return set + "; " + effect
		}
		return set
	})
}

// RemovedCredentials returns one line per credential.
func RemovedCredentials(list []admin.Credential) string {
	return lines(list, func(c admin.Credential) string {
		if c.OnlyTokens {
			return fmt.Sprintf("removed the delegation tokens of %q, who has no SCRAM credential", c.User)
		}
		return fmt.Sprintf("removed %s of %q", c.Mechanism, c.User)
	})
}

// Tokens returns a table with one row per delegation token.
func Tokens(list []admin.Token) string {
	return table("ID,OWNER,REQUESTER,RENEWERS,EXPIRES,LATEST,HMAC", list, func(t admin.Token) []any {
		return []any{t.ID, t.Owner, t.Requester, strings.Join(t.Renewers, ","), t.Expires.Format(time.RFC3339), t.Latest.Format(time.RFC3339), t.HMAC}
	})
}

// Quotas returns a table with one row per limit.
func Quotas(list []admin.Quota) string {
	return table("USER,CLIENT-ID,IP,QUOTA,VALUE", list, func(q admin.Quota) []any {
		names := q.Names()
		return []any{names[0], names[1], names[2], q.Key, q.Text()}
	})
}
