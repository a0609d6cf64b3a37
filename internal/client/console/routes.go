package console

import (
	"slices"
	"strings"
)

// A handler returns the page for a request. It returns nil and no error if it has written the response itself.
type handler func(*request) (*page, error)

// A route is one path of the console.
type route struct {
	path    string // relative to the console's prefix
	section string // the path of the entry in the navigation that the page belongs to
	get     handler
	post    handler

	public  bool // needs no session
	changes bool // is rejected in read-only mode
	live    bool // with format=events, the page's "live" template is sent again at intervals
	long    bool // the handler limits its own time, instead of pageTimeout
}

func (r route) methods() string {
	var names []string
	if r.get != nil {
		names = append(names, "GET", "HEAD")
	}
	if r.post != nil {
		names = append(names, "POST")
	}
	return strings.Join(names, ", ")
}

// routeTable returns all routes by path.
func routeTable() map[string]route {
	table := map[string]route{}
	for _, r := range slices.Concat(assetRoutes(), accessRoutes(), clusterRoutes(), topicRoutes(), groupRoutes(), securityRoutes(),
		messageRoutes(), partitionRoutes(), schemaRoutes(), changeRoutes()) {
		table[r.path] = r
	}
	return table
}

// A link is an entry of the navigation, of a trail of parent pages or of a row of tabs.
type link struct {
	Label   string
	URL     string
	Current bool
}

// navigation returns the groups of entries in the side bar.
func navigation(section string) [][]link {
	groups := [][]link{
		{{Label: "Cluster", URL: "./"}, {Label: "Topics", URL: "topics"}, {Label: "Schemas", URL: "schemas"}, {Label: "Groups", URL: "groups"},
			{Label: "Transactions", URL: "transactions"}},
		{{Label: "Disks", URL: "disks"}, {Label: "Reassignments", URL: "reassignments"}, {Label: "Mirrors", URL: "mirrors"}},
		{{Label: "Clients", URL: "clients"}, {Label: "History", URL: "history"},
			{Label: "ACLs", URL: "acls"}, {Label: "Users", URL: "users"}, {Label: "Quotas", URL: "quotas"}},
	}
	for _, group := range groups {
		markCurrent(group, section)
	}
	return groups
}

// topicURL returns the page on which a topic opens.
func topicURL(topic string) string { return urlOf("messages", "topic", topic) }

// topicTabs returns the tabs of a topic's pages. current is the path of one of them. The pages that show records get
// the pairs of name and value in layout.
func topicTabs(topic, current string, layout ...any) []link {
	records := append([]any{"topic", topic}, layout...)
	return markCurrent([]link{
		{Label: "Messages", URL: urlOf("messages", records...)},
		{Label: "Partitions", URL: urlOf("topic", "name", topic)},
		{Label: "Live tail", URL: urlOf("tail", records...)},
		{Label: "Configs", URL: urlOf("topic-configs", "name", topic)},
		{Label: "Schemas", URL: urlOf("topic-schemas", "name", topic)},
	}, current)
}

// topicParents returns the trail of a page below a topic.
func topicParents(topic string) []link {
	return []link{{Label: "Topics", URL: "topics"}, {Label: topic, URL: topicURL(topic)}}
}

func markCurrent(links []link, current string) []link {
	for i, l := range links {
		path, _, _ := strings.Cut(l.URL, "?")
		links[i].Current = path == current
	}
	return links
}
