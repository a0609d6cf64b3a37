package console

func changeRoutes() []route { return nil }
