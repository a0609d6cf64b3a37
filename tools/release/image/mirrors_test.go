package image

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

func TestAptMirrors(t *testing.T) {
	got := aptMirrors(fstest.MapFS{
		"etc/apt/sources.list": {Data: []byte("# deb http://comment.example/ s main\ndeb [arch=amd64 trusted=yes] http://a.example/debian s contrib main # x\n" +
			"deb-src http://source.example/ s main\ndeb http://other.example/ s stable # main\ndeb cdrom:/x/ s main\ndeb http://a.example/debian/ t main\n")},
		"etc/apt/sources.list.d/b.sources": {Data: []byte("Types: deb deb-src\n# a comment\nURIs: https://b.example/debian\n mirror+file:///etc/apt/mirrors/debian.list\n" +
			"Components: main\n\nTypes: deb\nURIs: http://disabled.example/\nComponents: main\nEnabled: no\n")},
		"etc/apt/sources.list.d/c.list.save": {Data: []byte("deb http://saved.example/ s main\n")},
		"etc/apt/mirrors/debian.list":        {Data: []byte("# a comment\nhttp://c.example/debian\tpriority:1\n\n")},
	})
	if want := (Mirrors{"http://a.example/debian/", "https://b.example/debian/", "http://c.example/debian/"}); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAptProxy(t *testing.T) {
	proxy := aptProxy(fstest.MapFS{"etc/apt/apt.conf.d/01proxy": {Data: []byte(
		"Acquire::http::Proxy \"http://proxy.example:3142\";\n// Acquire::http::Proxy \"http://comment.example\";\nAcquire::http::Proxy::near.example \"DIRECT\";\n")}})
	if u, err := proxy(httptest.NewRequest(http.MethodGet, "http://far.example/", nil)); err != nil || u == nil || u.Host != "proxy.example:3142" {
		t.Errorf("got %v, %v, want apt's proxy", u, err)
	}
	if u, err := proxy(httptest.NewRequest(http.MethodGet, "http://near.example/", nil)); err != nil || u != nil {
		t.Errorf("got %v, %v, want no proxy", u, err)
	}
}

func TestNoMirrorNamesTheFlag(t *testing.T) {
	_, err := fetch(t.Context(), http.DefaultClient, t.TempDir(), Packages("amd64")[0], aptMirrors(fstest.MapFS{})...)
	if err == nil || !strings.Contains(err.Error(), "-debian-mirror URL") {
		t.Errorf("got %v, want an error that names the flag", err)
	}
}
