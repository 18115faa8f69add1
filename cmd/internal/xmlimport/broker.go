package xmlimport

var catalog = []Section{
	{"Broker", []Entry{
		converted("broker", "Becomes the configuration of a cluster, with `like: activemq`.").with(
			containers("plugins"),
			notNeeded("brokerName brokerId useLocalHostBrokerName", "Baton identifies a cluster by its ZooKeeper path, and a node by its ID."),
			unsupported("useMirroredQueues", "Baton has no mirrored queues.").unless("false"),
		),
	}},
	securitySection,
}

// convertBroker converts the selected broker.
func (c *converter) convertBroker() {
	c.broker.convert("like: activemq")
	c.output.config.set("like", "activemq")
	c.broker.property("plugins").beans()
}
