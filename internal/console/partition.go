package console

func partitionRoutes() []route { return nil }
