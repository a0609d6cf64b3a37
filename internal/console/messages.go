package console

func messageRoutes() []route { return nil }
