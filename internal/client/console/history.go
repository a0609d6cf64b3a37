package console

import (
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/audit"
)

// A historyView is the argument of the template "history".
type historyView struct {
	List               *list[audit.Event]
	Since              time.Time
	Topic, Group, User string // the filters
}

func historyPage(r *request) (*page, error) {
	v := historyView{Topic: r.param("topic"), Group: r.param("group"), User: r.param("user")}
	h, err := r.client.History(r.ctx, v.Topic, v.Group, v.User)
	if err != nil {
		return nil, err
	}
	v.Since = h.Since
	slices.Reverse(h.Changes)
	type row = audit.Event
	searched := func(e *row) string {
		return strings.Join([]string{e.Name(), e.Host(), e.ClientID, e.Outcome(), e.Subject(), e.Old, e.New}, " ")
	}
	columns := []column[row]{
		textColumn("time", "Time", func(e *row) string { return e.Time.Format("20060102150405.000") }),
		textColumn("user", "User", (*row).Name),
		textColumn("action", "Action", (*row).Outcome),
		textColumn("subject", "Subject", (*row).Subject),
		plainColumn[row]("Old"),
		plainColumn[row]("New"),
	}
	v.List, err = listing[row]{noun: "changes", text: searched, columns: columns}.apply(r, h.Changes)
	if err != nil {
		return nil, err
	}
	return &page{template: "history", Title: "History", Data: v.List.Rows, View: v, Notes: h.Warnings}, nil
}
