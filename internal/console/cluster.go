package console

func clusterRoutes() []route {
	return []route{{path: "./", section: "./", get: clusterPage, live: true}}
}

func clusterPage(r *request) (*page, error) {
	c, err := r.client.DescribeCluster(r.ctx)
	if err != nil {
		return nil, err
	}
	return &page{template: "cluster", Title: "Cluster", Data: c}, nil
}
