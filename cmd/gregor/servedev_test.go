package main

import (
	"errors"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/launch"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
)

func TestDevServesRegistryAndConsole(t *testing.T) {
	_, _, ready := startEphemeral(t, t.TempDir(), "--dev")
	jar, _ := cookiejar.New(nil)
	browser := &http.Client{Jar: jar}
	defer browser.CloseIdleConnections()
	f := func(url, site string, status int, want string) {
		t.Helper()
		r, _ := http.NewRequestWithContext(t.Context(), "GET", url, nil)
		r.Header.Set("Sec-Fetch-Site", site)
		resp, err := browser.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		if resp.StatusCode != status || !strings.Contains(string(body), want) {
			t.Errorf("%s: got %s %.300s, want %d and %q", url, resp.Status, body, status, want)
		}
	}
	base := "http://" + ready.HTTPAddress
	f(ready.RegistryURL+"/subjects", "none", 200, "[]")
	f(base+"/metrics", "none", 200, "\ngregor_logger_dropped_lines_total 0")
	f(base+"/console/topics?format=json", "none", 401, "")
	f(strings.TrimSpace(mustRun(t, "", "console --link --data "+ready.Nodes[0].DataDirs[0])), "none", 200, "")
	f(base+"/console/create-topic", "same-origin", 200, "<form")
	f(base+"/console/create-topic", "cross-site", 403, "")
}

func TestDevChangesOnlyDefaults(t *testing.T) {
	file := filepath.Join(t.TempDir(), "server.properties")
	if err := os.WriteFile(file, []byte("gregor.console.changes.enable=false\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	f := func(args string, want ...string) {
		t.Helper()
		got := strings.ReplaceAll(mustRun(t, "", "serve --dev --print-config "+args), `\`, "")
		for _, line := range want {
			if !strings.Contains(got, line+"\n") {
				t.Errorf("%s: got %s, want %s", args, got, line)
			}
		}
	}
	f("", "registry.listener=127.0.0.1:8081", "http.listener=127.0.0.1:9080", "changes.enable=true")
	f(file+" --registry 127.0.0.1:1", "registry.listener=127.0.0.1:1", "changes.enable=false")

	defaults := (&serveFlags{dev: true}).applyDev(serveCommand())
	nodes, err := clusterOptions(gregor.Options{Process: &broker.Process{Defaults: defaults}}, 2)
	if err != nil || nodes[1].HTTP != "127.0.0.1:9081" || launch.WrittenSettings(nodes[1])[config.RegistryListenerKey] != "127.0.0.1:8082" {
		t.Errorf("got %+v, %v", nodes, err)
	}
}

func TestBusyPortIsExplained(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for _, flag := range []string{"--listen", "--registry", "--http"} {
		got := runCommand(t.Context(), false, "", "serve", "--dev", "--ephemeral", flag, l.Addr().String())
		if got.code != 1 || !strings.Contains(got.stderr, l.Addr().String()) || !strings.Contains(got.stderr, flag) {
			t.Errorf("%s: got %+v", flag, got)
		}
	}
}

func TestDevRegistryChecksHostOfBrowsers(t *testing.T) {
	for flag, foreign := range map[string]int{"--dev": 403, "--registry=127.0.0.1:0": 200} {
		_, _, ready := startEphemeral(t, t.TempDir(), flag, "-s", "gregor.console.allowed.hosts=mine.test", "-s", "gregor.console.enable=false")
		f := func(host, header, value string, want int) {
			t.Helper()
			r, _ := http.NewRequestWithContext(t.Context(), "GET", ready.RegistryURL+"/subjects", nil)
			r.Host, r.Close = host, true
			r.Header.Set(header, value)
			resp, err := http.DefaultClient.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
			if resp.StatusCode != want {
				t.Errorf("%s, %s, %s: got %s, want %d", flag, host, header, resp.Status, want)
			}
		}
		for header, value := range map[string]string{"Origin": "http://other.test", "Referer": "http://other.test/", "Sec-Fetch-Site": "same-origin", "User-Agent": "Mozilla/5.0"} {
			f("other.test", header, value, foreign)
			f("mine.test:8081", header, value, 200)
			f("localhost:8081", header, value, 200)
		}
		f("kafka:8081", "Sec-Fetch-Mode", "cors", 200) // as Node.js sends it
	}
}

func TestDevKeepsBrowsersSignedIn(t *testing.T) {
	dir := socketDir(t)
	var cookies []*http.Cookie
	// run starts the broker, and returns the status that the cookies get. Without cookies, it signs in first.
	run := func(name string, flags ...string) (status int) {
		t.Run(name, func(t *testing.T) {
			args := []string{"serve", "--data", dir, "--listen", "127.0.0.1:0", "--http", "127.0.0.1:0", "--registry", "127.0.0.1:0", "--log-level", "warn"}
			link, _ := url.Parse(startCommand(t, append(args, flags...)...)(linkPattern))
			u := newConsoleUser(t)
			if cookies == nil {
				u.open(link.String(), nil, http.StatusOK, "/console/")
				cookies = u.client.Jar.Cookies(link)
			}
			cookies[0].Name = "gregor-console-" + link.Port() // each run has another port
			u.client.Jar.SetCookies(link, cookies)
			resp, err := u.client.Get("http://" + link.Host + "/console/topics?format=json")
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			status = resp.StatusCode
		})
		return status
	}
	file := filepath.Join(dir, checkpoint.ConsoleSignIns)
	run("sign in without --dev")
	if _, err := os.Stat(file); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a broker without --dev has stored the sign-in: %v", err)
	}
	cookies = nil
	got := []int{run("sign in", "--dev"), run("restart", "--dev"), run("restart without --dev")}
	if want := []int{200, 200, 401}; !slices.Equal(got, want) {
		t.Errorf("got the statuses %v, want %v", got, want)
	}
	if info, err := os.Stat(file); err != nil || runtime.GOOS != "windows" && info.Mode().Perm() != 0o600 {
		t.Errorf("got %v, %v, want a file with mode 0600", info, err)
	}
}
