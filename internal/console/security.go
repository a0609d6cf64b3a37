package console

import "github.com/gregor-kafka/gregor/internal/admin"

func securityRoutes() []route {
	return []route{{path: "users", section: "users", get: usersPage}}
}

func usersPage(r *request) (*page, error) {
	credentials, err := r.client.ListUsers(r.ctx)
	if err != nil {
		return nil, err
	}
	type row = admin.Credential
	user := func(c *row) string { return c.User }
	l, err := listing[row]{noun: "credentials", text: user, columns: []column[row]{
		textColumn("user", "User", user),
		textColumn("mechanism", "Mechanism", func(c *row) string { return c.Mechanism }),
		numberColumn("iterations", "Iterations", func(c *row) int32 { return c.Iterations }),
	}}.apply(r, credentials)
	if err != nil {
		return nil, err
	}
	return &page{template: "users", Title: "Users", Data: l.Rows, View: l}, nil
}
