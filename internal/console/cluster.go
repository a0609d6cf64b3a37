package console

func clusterRoutes() []route { return nil }
