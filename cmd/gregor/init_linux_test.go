package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// TestInit runs a cluster on the files of gregor init. Their ports are fixed, so it takes loopback addresses that only Linux has.
func TestInit(t *testing.T) {
	if !inOwnProcess(t) {
		return
	}
	t.Chdir(t.TempDir())
	t.Setenv("GREGOR_PROFILE_DIR", "profiles")
	network := fmt.Sprintf("127.%d.%d.", 1+rand.N(250), rand.N(250))
	serve := func(node int) (awaitReady func()) {
		cmd := exec.CommandContext(t.Context(), "gregor", "serve", fmt.Sprint("gregor-cluster/node-", network, node, "/server.properties"), "--ready-file", "-")
		cmd.Stderr = t.Output()
		stdout, err := cmd.StdoutPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { cmd.Wait() })
		return func() {
			if err := json.NewDecoder(stdout).Decode(new(any)); err != nil {
				t.Fatalf("node %d has not started: %v", node, err)
			}
		}
	}
	want := func(output, text string) {
		t.Helper()
		if !strings.Contains(output, text) {
			t.Errorf("want %q in %q", text, output)
		}
	}
	fails := func(line, text string) {
		t.Helper()
		got := runCommand(t.Context(), false, "x\n", strings.Fields(line)...)
		if got.code == 0 || !strings.Contains(got.stderr, text) {
			t.Errorf("gregor %s: got %+v, want a failure with %q", line, got, text)
		}
	}

	want(mustRun(t, "", fmt.Sprintf("init --in-place %s1 %[1]s2,%[1]s3 --backup backups", network)), "wrote 3 nodes")
	fails("init --in-place "+network+"1", "exists")
	want(mustRun(t, "", "config check gregor-cluster/node-"+network+"1/server.properties"), "0 errors, 0 warnings")
	for _, awaitReady := range []func(){serve(1), serve(2), serve(3)} {
		awaitReady()
	}
	mustRun(t, "", "topics create orders other")

	var app struct{ Java, Librdkafka []string }
	if err := json.Unmarshal([]byte(mustRun(t, "", "users add-app shop --write orders --read orders --json")), &app); err != nil {
		t.Fatal(err)
	}
	fails("users add-app shop --write other", "exists")
	if err := os.WriteFile("shop.properties", []byte(strings.Join(app.Java, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	brokers := " -b " + strings.TrimPrefix(app.Java[0], "bootstrap.servers=")
	asJava, asLibrdkafka := brokers+" --command-config shop.properties", brokers+" -X "+strings.Join(app.Librdkafka[1:], " -X ")
	mustRun(t, "hello\n", "produce orders"+asJava)
	want(mustRun(t, "", "consume orders --from beginning -n 1 --group shop"+asLibrdkafka), "hello")
	fails("produce other"+asJava, "TOPIC_AUTHORIZATION_FAILED")
	fails("topics list --tls -X tls.ca=gregor-cluster/ca/ca.crt -b "+network+"1:9094", "certificate")

	backup := runCommand(t.Context(), false, "", "backup", "create", "backups", "-b", network+"1:9094",
		"--command-config", "gregor-cluster/node-"+network+"1/backup.properties")
	if backup.code != 0 || strings.Contains(backup.stdout+backup.stderr, "warning") {
		t.Errorf("backup: %+v", backup)
	}

	mustRun(t, "", "init --renew")
	mustRun(t, "", "init --add "+network+"4")
	serve(4)()
	want(mustRun(t, "", "cluster describe"), network+"4:9092")
	token, _ := os.ReadFile("gregor-cluster/monitoring/token")
	metrics := scrape(t, network+"4:9644", strings.TrimSpace(string(token)))
	want(metrics, "\ngregor_backup_last_complete_timestamp_seconds 1")
	want(scrape(t, network+"4:9644", "wrong"), "401")
}

// scrape returns the status and the metrics of a node of TestInit.
func scrape(t *testing.T, address, token string) string {
	ca, _ := os.ReadFile("gregor-cluster/monitoring/ca.crt")
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}
	req, _ := http.NewRequestWithContext(t.Context(), "GET", "https://"+address+"/metrics", nil)
	req.Header.Set("Authorization", "Bearer "+token)
	resp, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return resp.Status + "\n" + string(body)
}
