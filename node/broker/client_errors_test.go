package broker_test

func (c *consumer) Dismiss(why string) { c.Evict(why) }

func (c *consumer) ReportLoss(error) {}

func (c *modelClient) Dismiss(why string) { c.Evict(why) }

func (c *modelClient) ReportLoss(err error) { c.r.t.Errorf("%s has lost a message: %v", c.name, err) }
