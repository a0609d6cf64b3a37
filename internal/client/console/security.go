package console

import (
	"fmt"
	"math"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

func securityRoutes() []route {
	return []route{
		{path: "clients", section: "clients", get: clientsPage},
		{path: "history", section: "history", get: historyPage},
		{path: "acls", section: "acls", get: aclsPage},
		{path: "users", section: "users", get: usersPage},
		{path: "quotas", section: "quotas", get: quotasPage},
	}
}

// aclsPage has no View if the cluster has no authorizer.
func aclsPage(r *request) (*page, error) {
	acls, err := r.client.ListACLs(r.ctx)
	p := &page{template: "acls", Title: "ACLs"}
	if admin.NoAuthorizer(err) {
		p.Data = acls
		if r.format == formatJSON {
			p.note("The cluster has no authorizer", err)
		}
		return p, nil
	} else if err != nil {
		return nil, err
	}
	type row = admin.ACL
	text := func(a *row) string {
		return fmt.Sprintf("%s %v %v %v:%s %s", a.Principal, a.Permission, a.Operation, a.Type, a.Name, a.Host)
	}
	columns := []column[row]{
		textColumn("principal", "Principal", func(a *row) string { return string(a.Principal) }),
		textColumn("permission", "Permission", func(a *row) string { return a.Permission.String() }),
		textColumn("operation", "Operation", func(a *row) string { return a.Operation.String() }),
		textColumn("type", "Resource type", func(a *row) string { return a.Type.String() }),
		textColumn("name", "Resource name", func(a *row) string { return a.Name }),
		textColumn("host", "Host", func(a *row) string { return a.Host }),
	}
	l, err := listing[row]{noun: "ACLs", text: text, columns: withChangeColumn(r, columns)}.apply(r, acls)
	if err != nil {
		return nil, err
	}
	p.Data, p.View = l.Rows, l
	return p, nil
}

// withChangeColumn adds a column for links to a change, unless the console is read-only.
func withChangeColumn[T any](r *request, columns []column[T]) []column[T] {
	if !r.console.options.Changes {
		return columns
	}
	return append(columns, column[T]{label: "Change", numeric: true})
}

// A quotaRow is one limit of one entity in the list of quotas.
type quotaRow struct {
	admin.Quota
	names []string
}

// Parts returns the entity's user, client ID and IP address.
func (q *quotaRow) Parts() []string { return q.names }

// Unit returns the text that follows the exact value.
func (q *quotaRow) Unit() string {
	switch {
	case strings.HasSuffix(q.Key, "_byte_rate") && q.Value >= 1024 && q.Value < math.MaxInt64:
		return "B/s (" + human.Bytes(int64(q.Value)) + "/s)"
	case strings.HasSuffix(q.Key, "_byte_rate"):
		return "B/s"
	case q.Key == "request_percentage":
		return "% of a thread"
	case q.Key == "connection_creation_rate":
		return "connections/s"
	case q.Key == "controller_mutation_rate":
		return "partitions/s"
	}
	return ""
}

// ChangeURL returns the URL of the page that changes the entity's quotas.
func (q *quotaRow) ChangeURL() string {
	var pairs []any
	for i, kind := range admin.QuotaEntityTypes() {
		if _, ok := q.Entity[kind]; ok {
			pairs = append(pairs, kind, q.names[i])
		}
	}
	return urlOf("set-quota", pairs...)
}

func quotasPage(r *request) (*page, error) {
	quotas, err := r.client.ListQuotas(r.ctx, nil)
	if err != nil {
		return nil, err
	}
	type row = quotaRow
	rows := make([]row, len(quotas))
	for i, q := range quotas {
		rows[i] = row{q, q.Names()}
	}
	columns := []column[row]{
		textColumn("user", "User", func(q *row) string { return q.names[0] }),
		textColumn("client-id", "Client ID", func(q *row) string { return q.names[1] }),
		textColumn("ip", "IP address", func(q *row) string { return q.names[2] }),
		textColumn("key", "Quota", func(q *row) string { return q.Key }),
		numberColumn("value", "Limit", func(q *row) float64 { return q.Value }),
	}
	text := func(q *row) string { return strings.Join(q.names, " ") + " " + q.Key }
	l, err := listing[row]{noun: "quotas", text: text, columns: withChangeColumn(r, columns)}.apply(r, rows)
	if err != nil {
		return nil, err
	}
	return &page{template: "quotas", Title: "Quotas", Data: l.Rows, View: l}, nil
}

func usersPage(r *request) (*page, error) {
	credentials, err := r.client.ListUsers(r.ctx)
	if err != nil {
		return nil, err
	}
	type row = admin.Credential
	user := func(c *row) string { return c.User }
	l, err := listing[row]{noun: "credentials", text: user, columns: withChangeColumn(r, []column[row]{
		textColumn("user", "User", user),
		textColumn("mechanism", "Mechanism", func(c *row) string { return c.Mechanism }),
		numberColumn("iterations", "Iterations", func(c *row) int32 { return c.Iterations }),
	})}.apply(r, credentials)
	if err != nil {
		return nil, err
	}
	return &page{template: "users", Title: "Users", Data: l.Rows, View: l}, nil
}
