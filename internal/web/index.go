package web

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
)

// An indexEntry is one line of the page at /. Its texts are HTML.
type indexEntry struct {
	path, description string
	parameter         string // that the path needs, which makes it an example instead of a link
}

func indexEntries() []indexEntry {
	return []indexEntry{
		{path: "/metrics", description: "metrics for Prometheus"},
		{path: ReadyPath, description: "readiness, with the causes and remedies of problems"},
		{path: InSyncPath, description: "readiness that also requires all replicas to be in sync"},
		{path: RejoinedPath, description: "whether the node has caught up since its startup, and serves clients"},
		{path: LivePath, description: "liveness"},
		{path: explainPath, parameter: "TOPIC", description: "the compaction of a topic"},
		{path: "/tier", parameter: "?topic=TOPIC", description: "the tiered storage of a topic"},
		{path: "/cluster/group", parameter: "?id=GROUP", description: "a group, as all brokers see it"},
	}
}

// serveIndex lists the paths that the node serves now. Its links are relative, so that they keep a proxy's path prefix.
func (s *Server) serveIndex(w http.ResponseWriter, _ *http.Request) {
	var b strings.Builder
	b.WriteString(`<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>gregor</title>
<h1>gregor</h1>
<ul>
`)
	var entries []indexEntry
	if s.console != nil {
		entries = append(entries, indexEntry{path: ConsolePath, description: "the web console"})
	}
	for _, e := range indexEntries() {
		example, _ := url.Parse(e.path + e.parameter) // the entries are valid
		if _, pattern := s.mux.Handler(&http.Request{Method: http.MethodGet, URL: example}); pattern != "" {
			entries = append(entries, e)
		}
	}
	for _, e := range entries {
		if e.parameter == "" {
			fmt.Fprintf(&b, "<li><a href=\".%s\">%[1]s</a>: %s\n", e.path, e.description)
		} else {
			fmt.Fprintf(&b, "<li><code>%s%s</code>: %s\n", e.path, e.parameter, e.description)
		}
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Security-Policy", "default-src 'none'")
	w.Header().Set("Connection", "close") // a browser would keep one of the few connections
	fmt.Fprint(w, b.String(), "</ul>\n")
}
