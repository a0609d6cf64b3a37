package console

func topicRoutes() []route { return nil }
