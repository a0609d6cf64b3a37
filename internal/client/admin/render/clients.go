package render

import (
	"fmt"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// Clients returns a table of clients, and says since when the brokers have watched.
func Clients(l *admin.Clients) string {
	since := l.Since.Format(time.RFC3339)
	if len(l.Clients) == 0 {
		return warnings(l.Warnings) + "no such client since " + since + "\n"
	}
	text := table("USER,CLIENT ID,ADDRESS,LIBRARY,WRITES,READS,IN/S,OUT/S,LAST SEEN", l.Clients, func(c admin.ClientInfo) []any {
		seen := "connected"
		if c.Connections == 0 {
			seen = admin.Ago(c.LastSeen)
		}
		return []any{
			c.User(), c.ClientID, c.Address, c.Library(), usedTopics(c.Writes), usedTopics(c.Reads),
			human.Bytes(int64(c.WriteRate)), human.Bytes(int64(c.ReadRate)), seen,
		}
	})
	return text + warnings(l.Warnings) + "the brokers have watched since " + since + "; rates are of the last minute\n"
}

// usedTopics returns the first few topics of a client.
func usedTopics(uses []extension.TopicUse) string {
	names, more := admin.FirstTopics(uses, 3)
	if more > 0 {
		names = append(names, fmt.Sprintf("+%d", more))
	}
	return strings.Join(names, ",")
}

// Disconnection returns the result of disconnecting a user.
func Disconnection(d *admin.Disconnection) string {
	return fmt.Sprintf("closed %s of %q\n", human.Count(d.Connections, "connection"), d.User)
}
