package console

import (
	"context"
	"encoding/json"
	"flag"
	"html"
	"io/fs"
	"log/slog"
	"math"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/web"
	"github.com/gregor-kafka/gregor/schemaregistry"
)

var saveDir = flag.String("save", "", "save each page that a test loads, and the assets, in this `folder`")

// A fixture is a console with a signed-in user, in front of an in-memory cluster on virtual time.
type fixture struct {
	*testing.T
	cluster *gregortest.Cluster
	brokers admin.Brokers
	admin   *admin.Client // not the console's
	console *Console
	cookie  *http.Cookie
	log     cluster.Log // of the console

	brokerLog cluster.Log // only in withConsole

	via func(*http.Request) *http.Request // if set, changes each request, as a network or a proxy would
}

// withConsole runs a test against a console that allows changes. settings is a space-separated list of key=value.
func withConsole(t *testing.T, nodes int, settings string, test func(*fixture)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		var options []gregortest.Option
		for setting := range strings.FieldsSeq("offsets.topic.num.partitions=1 transaction.state.log.num.partitions=1 " + settings) {
			options = append(options, gregortest.Set(setting))
			if address, ok := strings.CutPrefix(setting, "gregor.registry.listener="); ok {
				options[len(options)-1] = schemaregistry.Listen(address)
			}
		}
		f := &fixture{T: t}
		f.cluster = gregortest.NewCluster(t, nodes, append(options, func(o *gregor.Options) {
			o.Logger = slog.New(slog.NewMultiHandler(o.Logger.Handler(), slog.NewTextHandler(&f.brokerLog, nil)))
		})...)
		f.brokers = admin.Brokers{Addresses: f.cluster.Addrs(), Dial: f.cluster.Dial}
		f.admin = admin.NewClient(f.client())
		f.open(func(*Options) {})
		test(f)
	})
}

// open replaces the console with one that has other options, and signs in.
func (f *fixture) open(change func(*Options)) {
	f.Helper()
	o := Options{Brokers: f.brokers, Changes: true, Logger: slog.New(slog.NewTextHandler(&f.log, nil))}
	change(&o)
	f.console = New(o)
	f.Cleanup(f.console.Close)
	f.console.sessions.idleMax, f.console.sessions.ageMax = math.MaxInt64, math.MaxInt64 // tests skip days of virtual time
	f.cookie = nil
	f.cookie = f.get(f.link()).hasStatus(http.StatusSeeOther).cookie()
}

// link returns a new link, relative to the console's prefix.
func (f *fixture) link() string {
	return strings.TrimPrefix(f.console.NewLink("").URL, web.ConsolePath)
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

// client returns a Kafka client that produces to the partition that a record names.
func (f *fixture) client(opts ...kgo.Opt) *kgo.Client {
	f.Helper()
	c, err := f.brokers.Open(f.Context(), append([]kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner())}, opts...)...)
	f.must(err)
	f.Cleanup(c.Close)
	return c
}

// createTopic creates a topic with a replica on every node. configs have the form key=value.
func (f *fixture) createTopic(name string, partitions int32, configs ...string) {
	f.Helper()
	o := admin.CreateOptions{Partitions: partitions, ReplicationFactor: int16(len(f.cluster.Addrs())), Configs: map[string]string{}}
	for _, c := range configs {
		key, value, _ := strings.Cut(c, "=")
		o.Configs[key] = value
	}
	_, err := f.admin.CreateTopics(f.Context(), o, name)
	f.must(err)
	time.Sleep(time.Second)
}

func (f *fixture) produce(records ...*kgo.Record) {
	f.Helper()
	c := f.client()
	defer c.Close()
	f.must(c.ProduceSync(f.Context(), records...).FirstErr())
}

// A response is what the console has sent.
type response struct {
	f      *fixture
	target string
	status int
	header http.Header
	body   string
}

// request returns a request with the session's cookie. target is relative, as in "topic?name=orders".
func (f *fixture) request(method, target string, form url.Values) *http.Request {
	r := httptest.NewRequestWithContext(f.Context(), method, "http://localhost/"+strings.TrimPrefix(target, "./"), strings.NewReader(form.Encode()))
	if form != nil {
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	if f.cookie != nil {
		r.AddCookie(f.cookie)
	}
	return r
}

func (f *fixture) do(r *http.Request) response {
	f.Helper()
	if f.via != nil {
		r = f.via(r)
	}
	w := httptest.NewRecorder()
	f.console.ServeHTTP(w, r)
	if *saveDir != "" && strings.HasPrefix(w.Header().Get("Content-Type"), "text/html") {
		f.save(r.Method+r.URL.RequestURI(), w.Body.Bytes())
	}
	return response{f, r.URL.RequestURI(), w.Code, w.Header(), w.Body.String()}
}

func (f *fixture) save(target string, body []byte) {
	f.must(os.MkdirAll(filepath.Join(*saveDir, "assets"), 0o777))
	assets, _ := fs.Glob(assetFiles, "assets/*")
	for _, name := range assets {
		data, _ := assetFiles.ReadFile(name)
		f.must(os.WriteFile(filepath.Join(*saveDir, name), data, 0o666))
	}
	name := regexp.MustCompile(`\W+`).ReplaceAllString(f.Name()+"-"+target, "-")
	f.must(os.WriteFile(filepath.Join(*saveDir, name[:min(len(name), 120)]+".html"), body, 0o666))
}

// get loads a page with any status.
func (f *fixture) get(target string) response {
	f.Helper()
	return f.do(f.request(http.MethodGet, target, nil))
}

func (f *fixture) post(target string, form url.Values) response {
	f.Helper()
	return f.do(f.request(http.MethodPost, target, form))
}

// page loads a page that must have status 200.
func (f *fixture) page(target string) response {
	f.Helper()
	return f.get(target).hasStatus(http.StatusOK)
}

// json decodes the JSON form of a page.
func (f *fixture) json(target string, result any) {
	f.Helper()
	f.must(json.Unmarshal([]byte(f.page(withFormat(target, formatJSON)).body), result))
}

// events reads a page's event stream for some time, or until it ends.
func (f *fixture) events(target string, d time.Duration) response {
	f.Helper()
	ctx, cancel := context.WithTimeout(f.Context(), d)
	defer cancel()
	return f.do(f.request(http.MethodGet, withFormat(target, formatEvents), nil).WithContext(ctx))
}

func withFormat(target, format string) string {
	if strings.Contains(target, "?") {
		return target + "&format=" + format
	}
	return target + "?format=" + format
}

func (r response) hasStatus(want int) response {
	r.f.Helper()
	if r.status != want {
		r.f.Fatalf("%s: status %d, want %d\n%s\n%s", r.target, r.status, want, shorten(3000, r.text()), r.f.log.String())
	}
	return r
}

// cookie returns the cookie that the response sets.
func (r response) cookie() *http.Cookie {
	r.f.Helper()
	cookie, err := http.ParseSetCookie(r.header.Get("Set-Cookie"))
	r.f.must(err)
	return cookie
}

var markup = regexp.MustCompile(`<[^>]*>`)

// text returns what a reader sees of the page's main part, with one space in place of tags and line breaks.
func (r response) text() string {
	body := r.body
	if i := strings.Index(body, "<main"); i >= 0 {
		body = body[i:]
	}
	return strings.Join(strings.Fields(html.UnescapeString(markup.ReplaceAllString(body, " "))), " ")
}

func (r response) shows(texts ...string) response {
	r.f.Helper()
	for _, want := range texts {
		if !strings.Contains(r.text(), want) {
			r.f.Errorf("%s does not show %q:\n%s", r.target, want, shorten(3000, r.text()))
		}
	}
	return r
}

func (r response) hides(texts ...string) response {
	r.f.Helper()
	for _, text := range texts {
		if strings.Contains(r.text(), text) {
			r.f.Errorf("%s shows %q:\n%s", r.target, text, shorten(3000, r.text()))
		}
	}
	return r
}
