package console

import (
	"context"
	"encoding/json"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// changeFields returns a form from pairs of name and value.
func changeFields(pairs ...string) url.Values {
	form := url.Values{}
	for i := 0; i < len(pairs); i += 2 {
		form.Add(pairs[i], pairs[i+1])
	}
	return form
}

// changeDigest returns the digest of a preview.
func (r response) changeDigest() string {
	r.f.Helper()
	match := regexp.MustCompile(`name="digest" value="(\w+)"`).FindStringSubmatch(r.body)
	if match == nil {
		r.f.Fatalf("%s is not a preview: %s", r.target, shorten(3000, r.text()))
	}
	return match[1]
}

func (f *fixture) previewChange(target string, form url.Values) (digest string) {
	f.Helper()
	return f.post(target, form).hasStatus(http.StatusOK).changeDigest()
}

func (f *fixture) confirmChange(target, digest string) response {
	f.Helper()
	return f.post(target, changeFields("digest", digest))
}

// applyChange previews and confirms a change. It returns the response to the preview if that fails.
func (f *fixture) applyChange(target string, form url.Values) response {
	f.Helper()
	preview := f.post(target, form)
	if preview.status != http.StatusOK {
		return preview
	}
	return f.confirmChange(target, preview.changeDigest())
}

// changeInputs returns what a browser would post for the text fields of a form.
func (r response) changeInputs() url.Values {
	form := url.Values{}
	for _, m := range regexp.MustCompile(`<input (?:type="hidden"|id="[^"]*") name="([^"]*)"[^>]* value="([^"]*)"`).FindAllStringSubmatch(r.body, -1) {
		form.Add(m[1], strings.ReplaceAll(html.UnescapeString(m[2]), "\n", ""))
	}
	for _, m := range regexp.MustCompile(`(?s)<textarea [^>]*name="([^"]*)"[^>]*>\n?(.*?)</textarea>`).FindAllStringSubmatch(r.body, -1) {
		form.Add(m[1], strings.ReplaceAll(html.UnescapeString(m[2]), "\n", "\r\n"))
	}
	return form
}

// changeRejects checks that a form is shown again with its input, and with an error at a field unless that is "".
func (f *fixture) changeRejects(target, field, message string, pairs ...string) {
	f.Helper()
	r := f.post(target, changeFields(pairs...)).hasStatus(http.StatusBadRequest).shows(message, "Preview")
	if field != "" && !strings.Contains(r.body, `<div id="about-`+field+`"><p class="invalid`) {
		f.Errorf("%s: the error %q is not at the field %s", target, message, field)
	}
	for name, values := range r.changeInputs() {
		if want := changeFields(pairs...).Get(name); want != "" && values[0] != want {
			f.Errorf("%s: the field %s has %q, want %q", target, name, values[0], want)
		}
	}
}

func (f *fixture) changeEqual(got, want any) {
	f.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		f.Errorf("-want +got:\n%s", diff)
	}
}

func (f *fixture) changeAudits() (lines []string) {
	for line := range strings.Lines(f.log.String()) {
		if strings.Contains(line, "console audit") {
			lines = append(lines, line)
		}
	}
	return lines
}

// changeAudited checks the number of audit lines, and the last one.
func (f *fixture) changeAudited(count int, texts ...string) {
	f.Helper()
	lines := f.changeAudits()
	if len(lines) != count {
		f.Fatalf("%d audit lines, want %d:\n%s", len(lines), count, f.log.String())
	}
	for _, text := range texts {
		if !strings.Contains(lines[count-1], text) {
			f.Errorf("the audit line lacks %s: %s", text, lines[count-1])
		}
	}
}

func (f *fixture) changeTopic(name string) admin.Topic {
	f.Helper()
	list, err := f.admin.DescribeTopics(f.Context(), name)
	f.must(err)
	return list[0]
}

func (f *fixture) changeRecreate(name string, partitions int32) {
	f.Helper()
	_, err := f.admin.DeleteTopics(f.Context(), name)
	f.must(err)
	f.createTopic(name, partitions)
	time.Sleep(10 * time.Second) // until the clients' cached metadata has expired
}

// changeState returns everything that the console can change.
func (f *fixture) changeState() string {
	f.Helper()
	topics, err := f.admin.DescribeTopics(f.Context())
	f.must(err)
	group, err := f.admin.PreviewDeleteOffsets(f.Context(), "billing", "orders")
	f.must(err)
	acls, err := f.admin.ListACLs(f.Context())
	f.must(err)
	quotas, err := f.admin.ListQuotas(f.Context(), nil)
	f.must(err)
	groups, err := f.admin.ListGroups(f.Context())
	f.must(err)
	users, err := f.admin.ListUsers(f.Context())
	f.must(err)
	configs, err := f.admin.ListConfigs(f.Context(), admin.BrokerConfigs)
	f.must(err)
	subjects, err := f.admin.Registry().Summaries(f.Context(), []string{"events-value"})
	f.must(err)
	disconnections := strings.Count(f.brokerLog.String(), "user disconnected")
	state, err := json.Marshal([]any{subjects, topics, group, acls, quotas, groups, users, configs, disconnections})
	f.must(err)
	return string(state)
}

func (f *fixture) changeCommit(group, topic string, offset int64) {
	f.Helper()
	plan, err := f.admin.PlanReset(f.Context(), group, admin.ResetOptions{Topics: []string{topic}, To: new(admin.End())})
	f.must(err)
	for i := range plan.Changes {
		plan.Changes[i].To = offset
	}
	f.must(f.admin.ResetOffsets(f.Context(), plan))
}

func (f *fixture) changeAddACL(permission acl.Permission, user, operations, resource string) {
	f.Helper()
	list, err := admin.ParseBindings(user, operations, resource)
	f.must(err)
	for _, b := range list {
		b.Host, b.Permission = acl.Wildcard, permission
		f.must(f.admin.AddACL(f.Context(), b))
	}
	time.Sleep(time.Second)
}

const changeAuthorizer = "gregor.undelete.grace.ms=18000000 allow.everyone.if.no.acl.found=true authorizer.class.name=" + config.StandardAuthorizer

const changeSampleSettings = changeAuthorizer + " gregor.registry.listener=127.0.0.1:8081"

type changeSample struct {
	target string
	form   url.Values
}

// changeSamples prepares the cluster, and returns a valid change for each route.
func (f *fixture) changeSamples() []changeSample {
	f.createTopic("orders", 2)
	f.produce(&kgo.Record{Topic: "orders", Value: []byte("a")})
	f.changeCommit("billing", "orders", 0)
	f.changeAddACL(acl.Allow, "bob", "read", "topic:other")
	f.changeCommit("obsolete", "orders", 0)
	f.setPassword("retired", "password")
	f.createTopic("deleted", 1)
	_, err := f.admin.DeleteTopics(f.Context(), "deleted")
	f.must(err)
	f.register("events-value", schema.Avro, orderV1)
	samples := []changeSample{
		{"register-schema?name=events-value", changeFields("schema", orderV2)},
		{"set-compatibility?name=events-value", changeFields("level", "FULL")},
		{"delete-schema?name=events-value", nil},
		{"undelete-topic?name=deleted", changeFields("as", "deleted")},
		{"create-topic", changeFields("name", "new")},
		{"alter-topic?name=orders", changeFields("configs", "retention.ms=86400000")},
		{"produce?topic=orders", changeFields("value", "b")},
		{"replay?topic=orders&partition=0&offset=0", changeFields("to-topic", "orders")},
		{"reset-offsets?id=billing", changeFields("to", "latest")},
		{"add-acl", changeFields("principal", "alice", "operation", "Read", "resourceName", "other")},
		{"remove-acl", changeFields("principal", "User:bob", "operation", "Read", "resourceName", "other")},
		{"set-quota", changeFields("user", "alice", "producer_byte_rate", "1MB")},
		{"purge-topic?name=orders", changeFields("confirm", "orders")},
		{"delete-group?id=obsolete", nil},
		{"alter-broker?id=1", changeFields("configs", "log.cleaner.backoff.ms=2000")},
		{"set-user", changeFields("user", "alice", "password", "secret", "repeat", "secret")},
		{"disconnect-user", changeFields("user", "retired")},
		{"remove-user", changeFields("user", "retired")},
		{"delete-topic?name=orders", changeFields("confirm", "orders")},
	}
	f.changeEqual(len(samples), len(changeRoutes()))
	return samples
}

func TestChangeOnlyAfterConfirmation(t *testing.T) {
	withConsole(t, 1, changeSampleSettings, func(f *fixture) {
		samples := f.changeSamples()
		for i, s := range samples {
			before := f.changeState()
			f.page(s.target).shows("Preview")
			var preview, result struct {
				Digest  string
				Applied bool
				Changes []admin.Change
				Result  struct{ URL string }
			}
			f.must(json.Unmarshal([]byte(f.post(withFormat(s.target, formatJSON), s.form).hasStatus(http.StatusOK).body), &preview))
			f.get(strings.Replace(withFormat(s.target, formatJSON), "format=json", "digest="+preview.Digest, 1)).hasStatus(http.StatusOK)
			f.post(s.target, changeFields("digest", preview.Digest, "edit", "true")).hasStatus(http.StatusOK).shows("Preview")
			f.changeEqual(f.changeState(), before)
			f.changeAudited(i)

			f.must(json.Unmarshal([]byte(f.confirmChange(withFormat(s.target, formatJSON), preview.Digest).hasStatus(http.StatusOK).body), &result))
			f.changeEqual(result.Changes, preview.Changes)
			if preview.Applied || !result.Applied || len(result.Changes) == 0 || result.Result.URL == "" {
				f.Errorf("%s: preview %+v, result %+v", s.target, preview, result)
			}
			if i < len(samples)-1 && f.changeState() == before { // changeState needs the topic that the last sample deletes
				f.Errorf("%s has changed nothing", s.target)
			}
			action, _, _ := strings.Cut(s.target, "?")
			f.changeAudited(i+1, " user=", " client=192.0.2.1:1234 action="+action+" resource=", " old=", " new=", " outcome=applied")
		}
	})
}

func TestChangeReadOnly(t *testing.T) {
	withConsole(t, 1, changeSampleSettings, func(f *fixture) {
		samples, before := f.changeSamples(), f.changeState()
		for _, s := range samples {
			f.console.options.Changes = true
			digest := f.previewChange(s.target, s.form)
			f.console.options.Changes = false
			for _, r := range []response{f.get(s.target), f.post(s.target, s.form), f.confirmChange(s.target, digest)} {
				r.hasStatus(http.StatusForbidden).shows("read-only")
			}
		}
		f.changeEqual(f.changeState(), before)
	})
}

func TestChangeDenied(t *testing.T) {
	withConsole(t, 1, changeSampleSettings, func(f *fixture) {
		samples := f.changeSamples()
		for _, resource := range []string{"topic:*", "group:*", "cluster"} {
			f.changeAddACL(acl.Allow, "*", "all", resource)
		}
		f.changeAddACL(acl.Deny, "*", "write,create,delete,alter,alterconfigs", "topic:*")
		f.changeAddACL(acl.Deny, "*", "read,delete", "group:*")
		f.changeAddACL(acl.Deny, "*", "create,delete,alterconfigs,alter", "cluster")
		before := f.changeState()
		for i, s := range samples {
			reason := "AUTHORIZATION_FAILED"
			if strings.HasSuffix(s.target, "events-value") {
				reason = "permission on the topic events"
			}
			f.applyChange(s.target, s.form).hasStatus(http.StatusForbidden).shows(reason)
			f.changeAudited(i+1, "outcome=denied", reason)
		}
		f.changeEqual(f.changeState(), before)
	})
}

func TestChangeAppliesOnce(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("orders", 1)
		f.createTopic("other", 1)
		const target = "produce?topic=orders"
		form := changeFields("value", "a")
		digest := f.previewChange(target, form)
		f.confirmChange("produce?topic=other", digest).hasStatus(http.StatusConflict)
		f.confirmChange("delete-topic?name=orders", digest).hasStatus(http.StatusConflict)
		f.changeAudited(2, "outcome=expired")

		canceled, cancel := context.WithCancel(f.Context()) // as a browser cancels the first request of a double click
		cancel()
		var clicks sync.WaitGroup
		var responses [3]response
		for i, ctx := range []context.Context{canceled, f.Context(), f.Context()} {
			clicks.Go(func() {
				responses[i] = f.do(f.request(http.MethodPost, target, changeFields("digest", digest)).WithContext(ctx))
			})
		}
		clicks.Wait()
		responses[1].hasStatus(http.StatusOK).shows("orders-0 at offset 0")
		responses[2].hasStatus(http.StatusOK).shows("orders-0 at offset 0")
		f.confirmChange(target, digest).hasStatus(http.StatusOK).shows("orders-0 at offset 0", "it was not made again")
		f.changeAudited(6, "outcome=repeated")
		f.changeEqual(strings.Count(f.log.String(), "outcome=applied"), 1)
		f.applyChange(target, form).shows("orders-0 at offset 1") // a new preview is a new change

		for range storedPreviewsMax {
			f.previewChange(target, form)
		}
		f.confirmChange(target, digest).hasStatus(http.StatusConflict).shows("the preview has expired", "enter the change again")
		large := changeFields("value", strings.Repeat("x", storedPreviewsBytes/2))
		digest = f.previewChange(target, large)
		newest := f.previewChange(target, large)
		f.confirmChange(target, digest).hasStatus(http.StatusConflict)
		time.Sleep(storedPreviewAge + time.Second)
		if again := f.confirmChange(target, newest).hasStatus(http.StatusConflict).shows("preview the change again"); !strings.Contains(again.body, large.Get("value")) {
			f.Error("the form of an expired preview has lost its input")
		}

		digest = f.previewChange(target, form)
		f.cookie = f.get(f.link()).cookie() // another session
		f.confirmChange(target, digest).hasStatus(http.StatusConflict)
		f.changeEqual(f.changeTopic("orders").Partitions[0].End, int64(2))
	})
}

func TestChangeAuditValuesAreLimited(t *testing.T) {
	changes := make([]admin.Change, 10_000)
	for i := range changes {
		changes[i] = admin.Change{Resource: "key", Old: new("a\nb"), New: new(strings.Repeat("x", 5000))}
	}
	old := auditValues(changes, func(c admin.Change) *string { return c.Old })
	next := auditValues(changes, func(c admin.Change) *string { return c.New })
	if !strings.HasPrefix(old, `key: a\nb; key`) || !strings.HasSuffix(old, "; and 9900 more") || !strings.HasSuffix(next, "x…; and 9999 more") || len(next) > 1100 {
		t.Errorf("old %q, new %q", old, next)
	}
}
