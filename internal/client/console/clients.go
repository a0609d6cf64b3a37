package console

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension"
)

// A clientsView is the argument of the template "clients".
type clientsView struct {
	List        *list[clientRow]
	Since       time.Time
	User, Topic string // the filters
}

// A clientRow is one client in the list.
type clientRow struct{ admin.ClientInfo }

// clientTopicsShown limits the topics in one cell, because a mirror or a backup reads all.
const clientTopicsShown = 3

// A clientTopics is the content of a cell with topics.
type clientTopics struct {
	Shown []string
	More  int
}

func firstTopics(uses []extension.TopicUse) clientTopics {
	shown, more := admin.FirstTopics(uses, clientTopicsShown)
	return clientTopics{shown, more}
}

// Written returns the topics that the client writes.
func (c *clientRow) Written() clientTopics { return firstTopics(c.Writes) }

// Read returns the topics that the client reads.
func (c *clientRow) Read() clientTopics { return firstTopics(c.Reads) }

// In returns the bytes that the client writes in a second.
func (c *clientRow) In() int64 { return int64(c.WriteRate) }

// Out returns the bytes that the client reads in a second.
func (c *clientRow) Out() int64 { return int64(c.ReadRate) }

func (c *clientRow) searched() string {
	words := []string{c.Principal, c.ClientID, c.Address, c.Library()}
	for _, uses := range [][]extension.TopicUse{c.Writes, c.Reads} {
		for _, u := range uses {
			words = append(words, u.Topic)
		}
	}
	return strings.Join(words, " ")
}

func clientsPage(r *request) (*page, error) {
	v := clientsView{User: r.param("user"), Topic: r.param("topic")}
	all, err := r.client.ListClients(r.ctx, v.User, v.Topic)
	if err != nil {
		return nil, err
	}
	type row = clientRow
	rows := make([]row, len(all.Clients))
	for i, c := range all.Clients {
		rows[i] = row{c}
	}
	columns := []column[row]{
		textColumn("user", "User", (*row).User),
		textColumn("client-id", "Client ID", func(c *row) string { return c.ClientID }),
		plainColumn[row]("Writes"),
		plainColumn[row]("Reads"),
		numberColumn("in", "In", func(c *row) float64 { return c.WriteRate }),
		numberColumn("out", "Out", func(c *row) float64 { return c.ReadRate }),
		numberColumn("seen", "Last seen", func(c *row) int64 { return c.LastSeen.Unix() }),
	}
	v.Since = all.Since
	v.List, err = listing[row]{noun: "clients", text: (*row).searched, columns: withChangeColumn(r, columns)}.apply(r, rows)
	if err != nil {
		return nil, err
	}
	return &page{template: "clients", Title: "Clients", Data: v.List.Rows, View: v, Notes: all.Warnings}, nil
}

func disconnectUserForm(*request, changeInput) (*changeForm, error) {
	const intro = "Close a user's connections to the brokers. Its clients connect again, unless you have removed its access."
	return (&changeForm{Intro: intro}).row(&changeField{Name: "user", Label: "User", Required: true}), nil
}

func planDisconnectUser(r *request, in changeInput, _ any) (*changePlan, error) {
	u, err := enteredUser(in)
	if err != nil {
		return nil, err
	}
	return &changePlan{
		Resource: "connections of " + u.name,
		Changes:  []admin.Change{{Resource: "connections of " + u.name, Old: new("open"), New: new("closed")}},
		Facts:    []changeFact{{Name: clientsFact, Value: r.client.LoadUsage(r.ctx).OfUser(u.name).String()}},
		Command:  r.changeCommand("gregor users disconnect", []string{u.name}),
		apply: func(ctx context.Context) (changeResult, error) {
			d, err := r.client.DisconnectUser(ctx, u.name)
			if err != nil {
				return changeResult{}, err
			}
			message := fmt.Sprintf("Closed %s of %s.", plural(int64(d.Connections), "connection"), u.name)
			return changeResult{message, "clients", "Open the clients"}, nil
		},
	}, nil
}

const clientsFact = "Clients"

// moveClientsToFacts takes the affected clients out of deletions, because they may change until the confirmation.
func (p *changePlan) moveClientsToFacts(deletions []admin.Change) {
	for i, c := range deletions {
		if c.UsedBy != "" {
			p.Facts = append(p.Facts, changeFact{Name: clientsFact, Value: c.UsedBy})
			deletions[i].UsedBy = ""
		}
	}
}
