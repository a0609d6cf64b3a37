package console

import (
	"cmp"
	"math"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// A topicConfig is a row in the list of a topic's configs.
type topicConfig struct{ admin.Config }

// A topicConfigValue is a value, together with its meaning in words.
type topicConfigValue struct {
	Exact    *string
	Readable string // "" if the exact value is as easy to read
}

// Current returns the value that applies.
func (c *topicConfig) Current() topicConfigValue { return topicConfigValueOf(c.Key, c.Value) }

// Unset returns the value that applies if nothing sets one.
func (c *topicConfig) Unset() topicConfigValue { return topicConfigValueOf(c.Key, c.Default) }

// Own reports whether the topic sets the config.
func (c *topicConfig) Own() bool { return c.Origin == admin.ConfigOrigin(admin.TopicConfigs) }

// rank orders the origins: the topic, other places, the default.
func (c *topicConfig) rank() int {
	switch {
	case c.Own():
		return 0
	case c.Origin != admin.DefaultOrigin:
		return 1
	}
	return 2
}

func topicConfigValueOf(key string, value *string) topicConfigValue {
	v := topicConfigValue{Exact: value}
	n, err := strconv.ParseInt(*cmp.Or(value, new("")), 10, 64)
	switch {
	case err != nil:
	case n == math.MaxInt64, n == -1 && strings.Contains(key, "retention."):
		v.Readable = "unlimited"
	case n == -2 && strings.HasPrefix(key, "local.retention."):
		v.Readable = "as " + strings.TrimPrefix(key, "local.")
	case strings.HasSuffix(key, ".ms") && n >= 1000 && n <= math.MaxInt64/int64(time.Millisecond):
		v.Readable = human.DurationInWords(time.Duration(n) * time.Millisecond)
	case strings.HasSuffix(key, ".bytes") && n >= 1024:
		v.Readable = human.Bytes(n)
	}
	return v
}

func topicConfigsPage(r *request) (*page, error) {
	name, err := r.required("name")
	if err != nil {
		return nil, err
	}
	configs, err := r.client.DescribeConfigs(r.ctx, admin.ConfigResource{Kind: admin.TopicConfigs, Name: name}, true)
	p := topicFrame("topic-configs", name)
	if admin.Denied(err) && r.format != formatJSON { // the other tabs may still be of use
		p.status = statusOf(err)
		p.note("Reading configs needs the permission DescribeConfigs on the topic", err)
		return p, nil
	} else if err != nil {
		return nil, err
	}
	type row = topicConfig
	rows := make([]row, len(configs.Configs))
	for i, c := range configs.Configs {
		rows[i].Config = c
	}
	sort.SliceStable(rows, func(i, j int) bool { return rows[i].rank() < rows[j].rank() })
	key := func(c *row) string { return c.Key }
	l, err := listing[row]{noun: "configs", text: key, columns: []column[row]{
		textColumn("key", "Key", key),
		plainColumn[row]("Value"),
		textColumn("origin", "Origin", func(c *row) string { return string(c.Origin) }),
		plainColumn[row]("Default"),
	}}.apply(r, rows)
	p.Data, p.View = configs, l
	return p, err
}
