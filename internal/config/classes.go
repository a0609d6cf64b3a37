package config

import (
	"fmt"
	"slices"
	"strings"
)

// optionalClasses lists the keys that name Java classes without which a broker still works correctly.
var optionalClasses = []struct {
	key     string
	builtIn []string // the names, without a package, of those that gregor implements
	instead string
}{
	{"replica.selector.class", []string{"RackAwareReplicaSelector", "LeaderSelector"}, "consumers fetch from the leader"},
	{"group.share.assignors", []string{"simple", "SimpleAssignor"}, "share groups use the simple assignor"},
	{"group.streams.assignors", []string{"sticky", "StickyTaskAssignor"}, "streams groups use the sticky assignor"},
	{descriptionPluginKey, []string{"InMemoryTopologyDescriptionPlugin"}, "topology descriptions are not stored"},
}

// checkOptionalClasses warns of each of optionalClasses that names a class which gregor does not implement.
func (r *Report) checkOptionalClasses(b *Broker) {
	for _, c := range optionalClasses {
		isUnknown := func(class string) bool {
			return !slices.Contains(c.builtIn, class[strings.LastIndexByte(class, '.')+1:])
		}
		value, _ := b.Get(c.key)
		if s := r.settings.find(c.key); s != nil && slices.ContainsFunc(SplitList(value), isUnknown) {
			r.add(s.problem(SeverityWarning, fmt.Errorf("%s has no effect, because gregor cannot load Java classes; %s", s.shown(), c.instead)))
		}
	}
}
