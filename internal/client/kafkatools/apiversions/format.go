package apiversions

import (
	_ "embed"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

//go:embed apis.tsv
var apiTable string

// An api is what Kafka's client knows about one request type.
type api struct {
	name           string
	oldest, latest int16
	forClients     bool
}

func knownAPIs() map[int16]api {
	number := func(text string) int16 {
		n, _ := strconv.Atoi(text)
		return int16(n)
	}
	apis := map[int16]api{}
	for line := range strings.Lines(apiTable) {
		if f := strings.Fields(line); f[0] != "#" {
			apis[number(f[0])] = api{f[1], number(f[2]), number(f[3]), f[4] == "true"}
		}
	}
	return apis
}

// Format is Kafka's NodeApiVersions.toString, with one API per line. "usable" refers to Kafka's Java client.
func Format(offered []kmsg.ApiVersionsResponseApiKey) string {
	known := knownAPIs()
	lines := map[int16]string{}
	for key, a := range known {
		if a.forClients {
			lines[key] = fmt.Sprintf("%s(%d): UNSUPPORTED", a.name, key)
		}
	}
	for _, o := range offered {
		versions := strconv.Itoa(int(o.MinVersion))
		if o.MaxVersion != o.MinVersion {
			versions += " to " + strconv.Itoa(int(o.MaxVersion))
		}
		a, ok := known[o.ApiKey]
		switch {
		case !ok:
			a.name = "UNKNOWN"
		case a.latest < o.MinVersion:
			versions += " [unusable: node too new]"
		case o.MaxVersion < a.oldest:
			versions += " [unusable: node too old]"
		default:
			versions += fmt.Sprintf(" [usable: %d]", min(a.latest, o.MaxVersion))
		}
		lines[o.ApiKey] = fmt.Sprintf("%s(%d): %s", a.name, o.ApiKey, versions)
	}
	var sorted []string
	for _, key := range slices.Sorted(maps.Keys(lines)) {
		sorted = append(sorted, lines[key])
	}
	return "(\n\t" + strings.Join(sorted, ",\n\t") + "\n)"
}
