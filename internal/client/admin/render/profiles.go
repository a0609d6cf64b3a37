package render

import (
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/admin/profile"
)

// Profiles returns a table with one row per profile.
func Profiles(list []profile.Profile) string {
	return table("NAME,CURRENT,BROKERS,COMMAND-CONFIG", list, func(p profile.Profile) []any {
		current := ""
		if p.Current {
			current = "yes"
		}
		return []any{p.Name, current, strings.Join(p.Brokers, ","), p.CommandConfig}
	})
}
