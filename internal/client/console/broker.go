package console

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

// brokerConfigsTimeout limits the wait for a broker's configs, so that the rest of its page appears while it hangs.
const brokerConfigsTimeout = 3 * time.Second

// brokerData is the JSON form of a broker's page.
type brokerData struct {
	admin.Node
	Problems []admin.Problem `json:"problems,omitempty"`
	History  *traffic        `json:"history,omitempty"`
	Disks    []admin.Disk    `json:"disks,omitempty"`
	Configs  []*admin.Config `json:"configs,omitempty"`
}

type brokerView struct {
	Row         brokerRow
	Notices     []clusterNotice
	Partitions  int  // of the cluster
	Unconfirmed bool // see admin.Overview
	Traffic     *trafficView
	NoHistory   string // why Traffic is nil
	Disks       []diskView

	Configs  *list[admin.Config]
	All      bool   // Configs has the defaults too
	OtherURL string // shows the other selection of configs
}

func brokerPage(r *request) (*page, error) {
	number, err := r.integer("id", 0, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	client, release, err := r.client.ForQueries(r.ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	o, err := client.Overview(r.ctx)
	if err != nil {
		return nil, err
	}
	id := int32(number)
	i := slices.IndexFunc(o.Nodes, func(n admin.Node) bool { return n.ID == id })
	if i < 0 || !isBroker(o, o.Nodes[i]) {
		return nil, errorf(http.StatusNotFound, "node %d is not an online broker and has no replicas", id)
	}
	data, v := &brokerData{Node: o.Nodes[i]}, &brokerView{Row: brokerRowOf(o, o.Nodes[i]), Partitions: o.Partitions, Unconfirmed: o.Unconfirmed}
	p := &page{template: "broker", Title: fmt.Sprint("Broker ", id), Parents: []link{{Label: "Cluster", URL: "./"}}, Data: data, View: v}
	for _, problem := range o.Problems {
		if problemConcerns(problem, id) {
			data.Problems, v.Notices = append(data.Problems, problem), append(v.Notices, clusterNoticeOf("bad", "Problem", problem.Message))
		}
	}
	switch b := o.Brokers[id]; {
	case b == nil || !b.Responded():
		return p, nil
	case admin.Denied(b.Err):
		v.NoHistory = "Charts and log directories need the permission Describe on the cluster."
	default:
		v.NoHistory = "This broker has no charts: " + admin.ErrNoTimeSeries.Error() + "."
		if b.TimeSeries != nil {
			data.History = brokerTraffic(b.TimeSeries)
			v.Traffic = new(data.History.view("groups that it coordinates"))
		}
		var incomplete error
		data.Disks, incomplete, err = client.DescribeDisks(r.ctx, id)
		p.note("Log directories are missing", err)
		p.note("Log directories are missing", incomplete)
		for _, d := range data.Disks {
			v.Disks = append(v.Disks, diskViewOf(d))
			if d.Status == admin.DirSlow { // the other statuses are among the problems
				v.Notices = append(v.Notices, clusterNoticeOf("warn", "Warning", d.Reason))
			}
		}
		v.Notices = append(v.Notices, diskNotices(data.Disks)...)
	}
	if r.format == formatEvents { // the configs are not part of the updates
		return p, nil
	}
	return p, brokerConfigs(r, client, p, data, v)
}

// isBroker reports whether a node is a broker, online or not, as opposed to a dedicated controller.
func isBroker(o *admin.Overview, n admin.Node) bool {
	online := o.Brokers[n.ID] != nil
	return online || n.Fenced || n.Replicas > 0
}

func problemConcerns(p admin.Problem, id int32) bool {
	return p.Kind == admin.NoController || p.Node != nil && *p.Node == id
}

// brokerConfigs adds the configs that are set or, with the parameter all or a filter, all configs.
func brokerConfigs(r *request, client *admin.Client, p *page, data *brokerData, v *brokerView) error {
	ctx, cancel := context.WithTimeout(r.ctx, brokerConfigsTimeout)
	defer cancel()
	v.All, v.OtherURL = r.param("all") != "" || r.param("q") != "", r.urlWith("all", "true", "page", "")
	if v.All {
		v.OtherURL = r.urlWith("all", "", "page", "", "q", "")
	}
	configs, err := client.DescribeConfigs(ctx, admin.ConfigResource{Kind: admin.BrokerConfigs, Name: strconv.Itoa(int(data.ID))}, v.All)
	if err != nil {
		p.note("Configs are missing", err)
		return nil
	}
	type row = admin.Config
	key := func(c *row) string { return c.Key }
	if v.Configs, err = (listing[row]{noun: "configs", text: key, columns: []column[row]{
		textColumn("key", "Key", key), plainColumn[row]("Value"),
		textColumn("origin", "Origin", func(c *row) string { return string(c.Origin) }), plainColumn[row]("Default"),
	}}).apply(r, configs.Configs); err == nil {
		data.Configs = v.Configs.Rows
	}
	return err
}
