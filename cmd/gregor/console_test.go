package main

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/gregortest"
)

// startCommand runs a command until the test ends. next returns the next match of a pattern in its standard output.
func startCommand(t *testing.T, args ...string) (next func(pattern string) string) {
	ctx, cancel := context.WithCancel(t.Context())
	output, stdout := io.Pipe()
	root, code, lines := rootCommand(), make(chan int), make(chan string, 100)
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(t.Output())
	go func() {
		exit := execute(ctx, root)
		stdout.Close()
		code <- exit
	}()
	go func() {
		defer close(lines)
		for scanner := bufio.NewScanner(output); scanner.Scan(); {
			lines <- scanner.Text()
		}
	}()
	t.Cleanup(func() {
		cancel()
		if <-code != 0 {
			t.Errorf("gregor %s failed", args[0])
		}
	})
	return func(pattern string) string {
		t.Helper()
		for line := range lines {
			if match := regexp.MustCompile(pattern).FindString(line); match != "" {
				return match
			}
		}
		t.Fatalf("gregor %s has not printed %s", args[0], pattern)
		return ""
	}
}

const linkPattern = `http://127.0.0.1:\d+/console/sign-in\?token=\w+`

// A consoleUser is an HTTP client with a cookie jar.
type consoleUser struct {
	t      *testing.T
	client http.Client
}

func newConsoleUser(t *testing.T) *consoleUser {
	jar, _ := cookiejar.New(nil)
	return &consoleUser{t, http.Client{Jar: jar, Transport: &http.Transport{DisableKeepAlives: true}}}
}

// open follows redirects, checks the status and the path of the last response, and returns its URL. With a form, it posts.
func (u *consoleUser) open(address string, form url.Values, status int, path string) string {
	u.t.Helper()
	var r *http.Response
	var err error
	if form == nil {
		r, err = u.client.Get(address)
	} else {
		r, err = u.client.PostForm(address, form)
	}
	if err != nil {
		u.t.Fatal(err)
	}
	defer r.Body.Close()
	body, _ := io.ReadAll(r.Body)
	if r.StatusCode != status || r.Request.URL.Path != path {
		u.t.Fatalf("%s: got %d from %s, want %d from %s\n%s", address, r.StatusCode, r.Request.URL, status, path, body)
	}
	return r.Request.URL.String()
}

func TestConsoleCommand(t *testing.T) {
	b := gregortest.NewBroker(t)
	next := startCommand(t, "console", "-b", b.Addr(), "--listen", "127.0.0.1:0")
	first, second, link := newConsoleUser(t), newConsoleUser(t), next(linkPattern)
	base := first.open(link, nil, http.StatusOK, "/console/")
	first.open(base+"topics?format=json", nil, http.StatusOK, "/console/topics")
	first.open(base+"create-topic", nil, http.StatusForbidden, "/console/create-topic")

	second.open(link, nil, http.StatusUnauthorized, "/console/sign-in")
	second.open(strings.TrimSuffix(base, "console/"), nil, http.StatusOK, "/console/sign-in")
	second.open(base+"sign-in", url.Values{"print": {"link"}}, http.StatusOK, "/console/sign-in")
	second.open(next(linkPattern), nil, http.StatusOK, "/console/")
}

func TestConsoleProfiles(t *testing.T) {
	t.Setenv("GREGOR_PROFILE_DIR", t.TempDir())
	b := gregortest.NewBroker(t)
	for _, name := range []string{"dev", "prod"} {
		mustRun(t, "", "profiles add "+name+" -b "+b.Addr())
	}
	mustRun(t, "", "profiles use dev")
	f := func(flags string, view, change int) {
		t.Helper()
		u := newConsoleUser(t)
		link := startCommand(t, strings.Fields("console --allow-changes --listen 127.0.0.1:0 "+flags)...)(linkPattern)
		base := u.open(link, nil, http.StatusOK, "/console/")
		u.open(base+"@dev/create-topic", nil, http.StatusOK, "/console/@dev/create-topic")
		u.open(base+"@prod/topics", nil, view, "/console/@prod/topics")
		u.open(base+"@prod/create-topic", nil, change, "/console/@prod/create-topic")
	}
	f("", http.StatusOK, http.StatusForbidden)
	f("--profiles=", http.StatusNotFound, http.StatusNotFound)
	f("--allowed-host console.example", http.StatusNotFound, http.StatusNotFound)
	f("--profile dev", http.StatusNotFound, http.StatusNotFound)
	f("-b "+b.Addr(), http.StatusNotFound, http.StatusNotFound)
	f("--profile dev --profiles prod,dev,prod", http.StatusOK, http.StatusOK)
	if got := runCommand(t.Context(), false, "", "console", "--profiles", "missing"); got.code != 1 || !strings.Contains(got.stderr, `"missing" does not exist`) {
		t.Errorf("got %+v", got)
	}
}

// socketDir returns a directory whose path is short enough for gregor.sock.
func socketDir(t *testing.T) string {
	dir, err := os.MkdirTemp("", "gregor")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

func TestServeHasAConsole(t *testing.T) {
	dir := socketDir(t)
	next := startCommand(t, "serve", "--cluster", "1", "--data", dir, "--listen", "127.0.0.1:0", "--http", "127.0.0.1:0", "--log-level", "warn")
	link := next(linkPattern)
	base := newConsoleUser(t).open(link, nil, http.StatusOK, "/console/")

	// The link that the banner explains, behind a proxy with a path prefix.
	target, _ := url.Parse(strings.TrimSuffix(base, "/console/"))
	forward := httputil.NewSingleHostReverseProxy(target)
	forward.Transport = &http.Transport{DisableKeepAlives: true}
	proxy := httptest.NewServer(http.StripPrefix("/kafka", forward))
	defer proxy.Close()
	link = strings.TrimSpace(mustRun(t, "", next(`console --link --data [^)]+`)))
	u := newConsoleUser(t)
	u.open(proxy.URL+"/kafka/console", nil, http.StatusOK, "/kafka/console/sign-in")
	base = u.open(strings.Replace(link, target.String(), proxy.URL+"/kafka", 1), nil, http.StatusOK, "/kafka/console/")
	u.open(base+"topics", nil, http.StatusOK, "/kafka/console/topics")
	if other, _ := url.Parse(proxy.URL + "/other/"); u.client.Jar.Cookies(other) != nil {
		t.Error("the cookie goes to the proxy's other paths")
	}
	u.open(base+"sign-out", url.Values{}, http.StatusOK, "/kafka/console/sign-in")
	u.open(base+"topics?format=json", nil, http.StatusUnauthorized, "/kafka/console/topics")
}

// A broker that authenticates some clients prints no token, but the owner of its socket can get one.
func TestBannerOfSecuredBrokerHasNoToken(t *testing.T) {
	dir := socketDir(t)
	next := startCommand(t, "serve", "--data", dir, "--http", "127.0.0.1:0", "--log-level", "error", "--add-scram", "SCRAM-SHA-256=[name=alice,password=secret]",
		"-s", "listeners=SASL_PLAINTEXT://127.0.0.1:0,PLAINTEXT://127.0.0.1:0", "-s", "sasl.enabled.mechanisms=SCRAM-SHA-256")
	base := next(`http://\S+/console/.*`)
	if !strings.HasSuffix(base, "/console/") {
		t.Fatalf("the banner has %s", base)
	}
	u := newConsoleUser(t)
	u.open(base+"sign-in?format=json", url.Values{"user": {"alice"}, "password": {"secret"}}, http.StatusOK, "/console/sign-in")
	u.open(base+"topics?format=json", nil, http.StatusOK, "/console/topics")
	newConsoleUser(t).open(strings.TrimSpace(mustRun(t, "", "console --link --data "+dir)), nil, http.StatusOK, "/console/")
}

func TestConsoleCanBeDisabled(t *testing.T) {
	dir := socketDir(t)
	next := startCommand(t, "serve", "--data", dir, "--listen", "127.0.0.1:0", "--http", "127.0.0.1:0", "--log-level", "warn", "-s", "gregor.console.enable=false")
	newConsoleUser(t).open(next(`http://[^/]+`)+"/console/", nil, http.StatusNotFound, "/console/")
	next(`console -b 127`)
	if got := runCommand(t.Context(), false, "", "console", "--link", "--data", dir); got.code != 1 || !strings.Contains(got.stderr, "has no console") {
		t.Errorf("got %+v", got)
	}
}

func TestConsoleSettingsAreChecked(t *testing.T) {
	dir := t.TempDir()
	f := func(code int, want, line string) {
		t.Helper()
		ctx, cancel := context.WithCancel(t.Context())
		cancel() // a command that wrongly starts must not keep running
		args := strings.Fields(line)
		if args[0] == "serve" {
			args = append(args, "--data", filepath.Join(dir, "data"), "--listen", "127.0.0.1:0", "--http", "127.0.0.1:0")
		}
		if got := runCommand(ctx, false, "", args...); got.code != code || !strings.Contains(got.stderr, want) {
			t.Errorf("%s: got %+v, want exit code %d and %q", line, got, code, want)
		}
	}
	f(2, "want host:port", "console --listen 8080")
	f(2, "without a scheme", "console --allowed-host https://a")
	f(2, "--data needs --link", "console --data d")
	f(2, "cannot be combined", "console --link --allow-changes")
	f(1, "missing.proto", "console --schema missing.proto")
	f(1, "gregor.console.allowed.hosts", "serve -s gregor.console.allowed.hosts=a:80")
	f(1, "missing.proto", "serve -s gregor.console.schema.files=missing.proto")
	if _, err := os.Stat(filepath.Join(dir, "data")); err == nil {
		t.Error("a rejected startup has created the data directory")
	}
}
