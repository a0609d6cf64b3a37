//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// A prometheus is the address of a Prometheus server.
type prometheus string

func startPrometheus(ctx context.Context, rulesFile, work string, targets []string) (prometheus, error) {
	rules, err := os.ReadFile(rulesFile)
	if err != nil {
		return "", err
	}
	rules = regexp.MustCompile(`(?m)^( +for:) .*$`).ReplaceAll(rules, []byte("$1 1s"))
	config := fmt.Sprintf(`global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [alerts.yaml]
scrape_configs:
  - job_name: any-name
    static_configs: [{targets: [%s]}]
`, strings.Join(targets, ", "))
	configFile := filepath.Join(work, "prometheus.yaml")
	if err := errors.Join(os.WriteFile(filepath.Join(work, "alerts.yaml"), rules, 0o644), os.WriteFile(configFile, []byte(config), 0o644)); err != nil {
		return "", err
	}
	const address = "127.0.0.1:9090"
	_, err = start(ctx, "prometheus", "--config.file", configFile, "--storage.tsdb.path", filepath.Join(work, "tsdb"),
		"--web.listen-address", address, "--log.level", "warn")
	return address, err
}

// get decodes the data of a response of the HTTP API.
func (p prometheus) get(path string, parameters url.Values, data any) error {
	resp, err := http.Get("http://" + string(p) + "/api/v1/" + path + "?" + parameters.Encode())
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body := struct {
		Error string
		Data  any
	}{Data: data}
	if err := json.NewDecoder(resp.Body).Decode(&body); err != nil {
		return fmt.Errorf("%s: %w", resp.Status, err)
	}
	if body.Error != "" {
		return errors.New(body.Error)
	}
	return nil
}

// A sample is an element of the result of an instant query. Value holds the time and the value's text.
type sample struct {
	Metric map[string]string
	Value  [2]any
}

func (p prometheus) query(expr string) ([]sample, error) {
	var data struct{ Result []sample }
	err := p.get("query", url.Values{"query": {expr}}, &data)
	return data.Result, err
}

// An alert is one instance of an alerting rule.
type alert struct {
	State               string
	Labels, Annotations map[string]string
}

// firing returns the alerts that fire. It fails unless every rule was evaluated without an error.
func (p prometheus) firing() (list []alert, _ error) {
	var data struct {
		Groups []struct {
			Rules []struct {
				Name, Health, LastError string
				Alerts                  []alert
			}
		}
	}
	if err := p.get("rules", nil, &data); err != nil {
		return nil, err
	}
	if len(data.Groups) == 0 {
		return nil, errors.New("no rules are loaded")
	}
	for _, g := range data.Groups {
		for _, r := range g.Rules {
			if r.Health != "ok" {
				return nil, fmt.Errorf("rule %s is %s: %s", r.Name, r.Health, r.LastError)
			}
			for _, a := range r.Alerts {
				if a.State == "firing" {
					list = append(list, a)
				}
			}
		}
	}
	return list, nil
}
