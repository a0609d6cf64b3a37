package schemaregistry_test

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/registrytest"
)

// inSource returns the submatches of a pattern in the source of an internal package.
func (n *node) inSource(pkg, pattern string) (matches [][]string) {
	files, err := filepath.Glob(filepath.Join("..", "internal", pkg, "*.go"))
	n.check(err)
	expression := regexp.MustCompile(pattern)
	for _, file := range files {
		if !strings.HasSuffix(file, "_test.go") {
			text, err := os.ReadFile(file)
			n.check(err)
			matches = append(matches, expression.FindAllStringSubmatch(string(text), -1)...)
		}
	}
	return matches
}

func signedIn(c registrytest.Client, role string) registrytest.Client {
	if role == "anonymous" {
		return c
	}
	return basic(c, role, "pw-"+role)
}

func TestEveryRegistryRouteObeysACLs(t *testing.T) {
	const level, mode = `{"compatibility":"NONE"}`, `{"mode":"READWRITE"}`
	text := schema(`syntax = "proto3"; message event { message Placed {} }`, protobuf, `"metadata":{"properties":{"owner":"shop"}}`)
	rows := []struct{ route, body, permitted string }{
		{"GET /", "", everyone},
		{"GET /v1/metadata/id", "", everyone},
		{"GET /v1/metadata/version", "", everyone},
		{"GET /associations/resources/{id}/{id}", "", everyone},
		{"GET /gregor/ids", "", everyone},
		{"GET /contexts", "", everyone},
		{"GET /subjects", "", everyone},
		{"GET /schemas", "", everyone},
		{"GET /schemas/types", "", everyone},
		{"GET /schemas/ids/{id}", "", topicViewers},
		{"GET /schemas/ids/{id}/schema", "", topicViewers},
		{"GET /schemas/ids/{id}/subjects", "", topicViewers},
		{"GET /schemas/ids/{id}/versions", "", topicViewers},
		{"GET /schemas/guids/{id}", "", topicViewers},
		{"GET /schemas/guids/{id}/ids", "", topicViewers},
		{"POST /subjects/{subject}", text, topicViewers},
		{"GET /subjects/{subject}/metadata", "", topicViewers},
		{"GET /subjects/{subject}/versions", "", topicViewers},
		{"GET /subjects/{subject}/versions/{version}", "", topicViewers},
		{"GET /subjects/{subject}/versions/{version}/schema", "", topicViewers},
		{"GET /subjects/{subject}/versions/{version}/referencedby", "", topicViewers},
		{"POST /compatibility/subjects/{subject}/versions", text, topicViewers},
		{"POST /compatibility/subjects/{subject}/versions/{version}", text, topicViewers},
		{"PUT /config", level, operators},
		{"GET /config", "", everyone},
		{"DELETE /config", "", operators},
		{"PUT /mode", mode, operators},
		{"GET /mode", "", everyone},
		{"DELETE /mode", "", operators},
		{"PUT /config/{subject}", level, topicOwners},
		{"GET /config/{subject}", "", topicViewers},
		{"POST /subjects/{subject}/versions", numbered(1), topicOwners},
		{"DELETE /config/{subject}", "", topicOwners},
		{"PUT /mode/{subject}", mode, topicOwners},
		{"GET /mode/{subject}", "", topicViewers},
		{"DELETE /mode/{subject}", "", topicOwners},
		{"DELETE /subjects/{subject}/versions/{version}", "", topicOwners},
		{"DELETE /subjects/{subject}", "", topicOwners},
		{"DELETE /contexts/{id}", "", operators},
		{"POST /gregor/accept-loss", "{}", operators},
	}
	withRoles(t, func(n *node) {
		subjects := []string{"orders-value", "orders-event.Placed", ":.staging:orders-event"}
		for _, subject := range subjects { // a hidden subject is the first holder of the same ID
			twin := strings.Replace(subject, "orders", hidden, 1)
			n.as("root").WantID(twin, text, 1)
			n.as("root").Must("PUT /mode/"+twin+"?force=true", `{"mode":"IMPORT"}`)
			n.as("root").WantID(subject, text, 1)
		}
		var stored struct{ GUID string }
		n.check(json.Unmarshal([]byte(n.as("root").Must("GET /schemas/ids/1", "").Body), &stored))
		var declared, tested []string
		for _, row := range rows {
			tested = append(tested, row.route)
			for _, subject := range subjects {
				request := strings.NewReplacer("guids/{id}", "guids/"+stored.GUID, "{id}", "1", "{version}", "1", "{subject}", subject).Replace(row.route)
				n.checkRoles(request, row.permitted, func(role string) (bool, string) {
					got := signedIn(n.Client, role).Do(request, row.body)
					repeated := role == "root" && strings.HasPrefix(request, "DELETE") && got.Status == http.StatusNotFound
					if got.Status >= 300 && got.Status != http.StatusForbidden && !repeated {
						n.Errorf("%s as %s: %d %s says nothing about ACLs", request, role, got.Status, got.Body)
					}
					return got.Status != http.StatusForbidden, got.Body
				})
				if !strings.Contains(row.route, "{subject}") {
					break
				}
			}
		}
		for _, m := range n.inSource("registry", `method: +"(\w+)",\s+pattern: +"(.*?)"`) {
			declared = append(declared, m[1]+" "+m[2])
		}
		n.checkComplete(declared, tested)
	})
}

// The node's own routes take no passwords. Without the token they show no name, whether or not one is set. The token permits no change.
func TestEveryNodeRouteNeedsTheToken(t *testing.T) {
	open := []string{"GET /{$}", "GET /health", "GET /health/live", "GET /health/in-sync", "GET /health/rejoined"}
	withToken := map[string]int{
		"GET /{$}": 200, "GET /metrics": 200, "GET /health": 200, "GET /health/live": 200, "GET /health/in-sync": 200, "GET /health/rejoined": 200,
		"GET /cluster/group": 200, "GET /explain/{topic}": 200,
		"GET /tier":   404, // this node has no tier
		"POST /clean": 403, "POST /decide": 405, "POST /diagnostics": 405, "POST /console-link": 405,
	}
	for name, token := range map[string]string{"set": "hush", "unset": ""} {
		t.Run(name, func(t *testing.T) {
			withRoles(t, func(n *node) {
				const body = `{"partition":"orders-0"}`
				c := registrytest.New(n, "http://n1:80", n.cluster.Dial).With("Content-Type", "application/json")
				var declared, tested []string
				for route, want := range withToken {
					tested = append(tested, route)
					request := strings.NewReplacer("{$}", "", "{topic}", "orders").Replace(route) + "?id=orders"
					without := http.StatusUnauthorized
					if slices.Contains(open, route) {
						without = want
					}
					for _, role := range roles {
						got := signedIn(c, role).Do(request, body)
						if got.Status != without || strings.Contains(got.Body, hidden) || strings.Contains(got.Body, "orders") {
							n.Errorf("%s as %s: got %d %.200s, want %d without names", route, role, got.Status, got.Body, without)
						}
						if without == http.StatusUnauthorized {
							n.wantText(got.Body, "gregor.http.token")
						}
					}
					if token == "" {
						want = without
					}
					if got := c.With("Authorization", "Bearer "+token).Do(request, body); got.Status != want {
						n.Errorf("%s with the token: got %d %.200s, want %d", route, got.Status, got.Body, want)
					}
				}
				constants := map[string]string{}
				for _, m := range n.inSource("web", `(\w+Path) += "(.*?)"`) {
					constants[m[1]] = m[2]
				}
				for _, m := range n.inSource("web", `\.Handle(?:Func)?\("(.*?)"\+?(\w*)(?:\+"(.*?)")?`) {
					declared = append(declared, m[1]+constants[m[2]]+m[3])
				}
				n.checkComplete(declared, tested)
			}, "gregor.http.token="+token)
		})
	}
}
