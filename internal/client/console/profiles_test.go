package console

import (
	"html"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/client/admin"
)

func TestProfiles(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		prod := &fixture{T: f.T, cluster: gregortest.NewCluster(f.T, 1)}
		prod.brokers = admin.Brokers{Addresses: prod.cluster.Addrs(), Dial: prod.cluster.Dial}
		prod.admin = admin.NewClient(prod.client())
		for name, cluster := range map[string]*fixture{"only-dev": f, "only-prod": prod} {
			cluster.createTopic(name, 1)
			cluster.createTopic("orders", 1)
		}
		f.open(func(o *Options) {
			o.Profile, o.Profiles = "dev", []Profile{
				{Name: "prod", Brokers: prod.brokers, Changes: true}, {Name: "..", Brokers: prod.brokers},
				{Name: "down", Brokers: admin.Brokers{Addresses: []string{"nowhere:1"}, Dial: f.cluster.Dial}},
			}
		})
		f.page("topics").shows("Cluster dev", "only-dev").hides("only-prod")
		f.page("@prod/topics").shows("Cluster prod", "only-prod").hides("only-dev")
		f.page("@dev/topics").shows("Cluster dev", "only-dev")
		f.page("@../topics").shows("only-prod")
		f.get("@../create-topic").hasStatus(http.StatusForbidden).shows("--allow-changes --profiles ..")
		f.get("@other/topics").hasStatus(http.StatusNotFound)
		f.get("@prod/sign-in").hasStatus(http.StatusNotFound)
		if r := f.get("@down/topics").hasStatus(http.StatusBadGateway).shows("profile down"); !strings.Contains(r.body, `href="../@dev/topics"`) {
			f.Error("the error page has no link to another cluster")
		}

		// Only the list of clusters, the assets and the sign-out lead out of a profile.
		base := &url.URL{Path: "/@prod/"}
		for _, target := range []string{"", "topics", "topic?name=orders", "messages?topic=orders", "tail?topic=orders", "delete-topic?name=orders"} {
			body := regexp.MustCompile(`(?s)<details class="clusters">.*?</details>`).ReplaceAllString(f.page("@prod/"+target).body, "")
			for _, m := range regexp.MustCompile(`(?:href|action|src|data-events)="(.*?)"`).FindAllStringSubmatch(body, -1) {
				to, err := base.Parse(html.UnescapeString(m[1]))
				f.must(err)
				if !strings.HasPrefix(to.Path, base.Path) && !f.console.routes()[to.Path[1:]].public {
					f.Errorf("%s leads to %s", target, to)
				}
			}
		}

		// Two tabs preview the same change. Each preview can be confirmed only for its own cluster.
		const target = "delete-topic?name=orders"
		preview := f.post("@prod/"+target, changeFields("confirm", "orders")).shows("Cluster prod", "gregor topics delete orders --profile prod")
		inDev := f.previewChange(target, changeFields("confirm", "orders"))
		f.confirmChange(target, preview.changeDigest()).hasStatus(http.StatusConflict)
		f.confirmChange("@prod/"+target, inDev).hasStatus(http.StatusConflict)
		f.confirmChange("@prod/"+target, preview.changeDigest()).shows("Deleted topic orders")
		f.changeAudited(3, "profile=prod", "outcome=applied")
		for cluster, want := range map[*fixture]bool{f: true, prod: false} {
			if names, err := cluster.admin.ListTopics(f.Context(), false); err != nil || slices.Contains(names, "orders") != want {
				f.Errorf("got the topics %v, %v, want orders: %v", names, err, want)
			}
		}

		start := time.Now()
		time.AfterFunc(time.Second, func() { f.post("sign-out?format=json", nil) })
		if r := f.events("@prod/topics", time.Hour); time.Since(start) != time.Second || !strings.Contains(r.body, "signed out") {
			f.Errorf("the stream ended after %v with %q", time.Since(start), r.body)
		}
		f.get("@other/topics").hasStatus(http.StatusSeeOther) // a visitor cannot find out which profiles exist
		f.get("@prod/topics").redirectsTo("../sign-in?next=%40prod%2Ftopics")
		f.get(f.link() + "&next=%40prod%2Ftopics").redirectsTo("@prod/topics")
	})
}
