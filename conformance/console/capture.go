package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
)

// views are the pages whose values must be the same for gregor and Kafka.
var views = []string{
	"./", "broker?id=1", "disks", "reassignments", "topics", "topic?name=orders", "topic?name=payments", "topic-configs?name=orders",
	"partition?topic=payments&partition=0", "groups", "group?id=warehouse-export", "group?id=" + url.QueryEscape(hostileName), "transactions",
	"transactions?list=partitions", "acls", "users", "quotas", "messages?topic=orders", "messages?topic=payments&isolation=read_uncommitted",
	"record?topic=hostile&partition=0&offset=0",
}

// mayDiffer matches the paths of the values that are not compared.
var mayDiffer = regexp.MustCompile(strings.Join([]string{
	`\.(free|lagSeconds)$`, // change with time
	`\.leaderEpoch$|\.quorum\.(epoch|highWatermark|members\[\d+\]\.logEnd)$`, // change with each restart
	`\.(history|forecast|repair|log)\.|\[(gregor|confluent)\.`,               // only gregor has them
	`\[(super\.users|allow\.everyone\.if\.no\.acl\.found)\]`,                 // Kafka hides the configs of plugins
}, "|"))

// capture signs in with a link, and prints one line for each value in the JSON of the views.
func capture(ctx context.Context, link string) error {
	base, err := url.Parse(link)
	if err != nil {
		return err
	}
	jar, _ := cookiejar.New(nil) // never fails
	client := &http.Client{Jar: jar}
	if err := load(ctx, client, link, nil); err != nil {
		return err
	}
	for _, v := range views {
		u, err := base.Parse(v)
		if err != nil {
			return err
		}
		query := u.Query()
		query.Set("format", "json")
		u.RawQuery = query.Encode()
		var value any
		if err := load(ctx, client, u.String(), &value); err != nil {
			return err
		}
		printValues(os.Stdout, v+" ", value)
	}
	return nil
}

func load(ctx context.Context, client *http.Client, target string, result *any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, target, nil)
	if err != nil {
		return err
	}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if warning := response.Header.Get("Gregor-Warning"); response.StatusCode != http.StatusOK || warning != "" {
		body, _ := io.ReadAll(io.LimitReader(response.Body, 1000))
		return fmt.Errorf("%s: %s %s\n%s", target, response.Status, warning, body)
	}
	if result == nil {
		return nil
	}
	d := json.NewDecoder(response.Body)
	d.UseNumber()
	return d.Decode(result)
}

func printValues(w io.Writer, path string, value any) {
	switch v := value.(type) {
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(v)) {
			printValues(w, path+"."+name, v[name])
		}
	case []any:
		for i, element := range v {
			var index any = i
			if config, _ := element.(map[string]any); config["origin"] != nil {
				index = config["key"]
			}
			printValues(w, fmt.Sprintf("%s[%v]", path, index), element)
		}
	default:
		if !mayDiffer.MatchString(path) {
			fmt.Fprintf(w, "%s = %q\n", path, fmt.Sprint(v))
		}
	}
}
