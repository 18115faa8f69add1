// Package xmlimport converts ActiveMQ's activemq.xml into Baton's configuration files. It performs
// no I/O itself: [Options] supplies the files and the environment.
//
// [Import] works in four steps:
//
//  1. It parses the XML into nodes with line numbers (xml.go), and interprets them as Spring beans
//     and properties (bean.go). Converters therefore handle XBean and plain Spring syntax alike.
//  2. It resolves the property placeholders (placeholders.go). An unresolved placeholder becomes an
//     error only if a later step reads the value.
//  3. Converters read the beans, add to the output (output.go), and give each node that they have
//     handled a status.
//  4. It reports the nodes (report.go). A node that no converter has handled takes its status from
//     the catalog (catalog.go). A node that the catalog does not list is unsupported.
//
// Reports and errors never quote a value from the input unless a converter knows that the value is
// not a secret.
package xmlimport

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Options describes the input of [Import]. Path and ReadFile are required.
type Options struct {
	Path string // path of activemq.xml
	// Broker is the brokerName or bean ID of the broker to import. It is optional if the file
	// defines one broker.
	Broker string
	// Properties and PropertyFiles define placeholders. Properties overrides PropertyFiles, and
	// both override the definitions in the input.
	Properties    map[string]string
	PropertyFiles []string
	// LoginConfig is the JAAS login configuration. The default is login.config next to Path.
	LoginConfig string
	// TimeZone is the time zone of this machine. Unless it is empty, it becomes cron-time-zone.
	TimeZone string

	ReadFile  func(path string) ([]byte, error)
	LookupEnv func(name string) (string, bool) // nil means an empty environment
}

// Result is the output of [Import].
type Result struct {
	Files  []File // including the report as text
	Report Report
	// Replicas is the imported cluster size, or 0. HasZooKeeper is true if the configuration names
	// ZooKeeper servers.
	Replicas     int
	HasZooKeeper bool
}

// converter holds the state of one import.
type converter struct {
	Options
	documents    []*node          // activemq.xml, followed by the files that it imports
	beans        []*node          // top-level beans of all documents
	imports      map[string]*node // <import> elements by the path of their document
	broker       *node
	connectors   []connector // the broker's connectors that have a supported URI
	placeholders placeholders
	output       output
	warnings     map[*node][]string
}

// Import converts the file at o.Path. Unsupported settings are not errors; see [Report]. Import
// fails if the file is unreadable or malformed, defines no broker, or has an unresolved placeholder in
// a value that the result depends on.
func Import(o Options) (*Result, error) {
	c := &converter{Options: o, imports: map[string]*node{}, warnings: map[*node][]string{}}
	if err := c.load(); err != nil {
		return nil, err
	}
	if err := c.selectBroker(); err != nil {
		return nil, err
	}
	c.convertBroker()
	if err := c.convertSecurity(); err != nil {
		return nil, err
	}
	c.reportWebServer()
	c.applyCatalog()
	if err := c.checkPlaceholders(); err != nil {
		return nil, err
	}
	report := c.report()
	files, err := c.output.encode(report)
	if err != nil {
		return nil, err
	}
	replicas, _ := c.output.config.get("replicas").(int64)
	return &Result{
		Files:        files,
		Report:       report,
		Replicas:     int(replicas),
		HasZooKeeper: c.output.config.get("zk") != nil,
	}, nil
}

func (n *node) isBroker() bool { return n.beanType() == "broker" || n.name == "brokerService" }

// selectBroker sets c.broker, and gives the other brokers a status.
func (c *converter) selectBroker() error {
	brokers := slices.DeleteFunc(slices.Clone(c.beans), func(b *node) bool { return !b.isBroker() })
	if len(brokers) == 0 {
		return fmt.Errorf(
			"%s has no <broker> element directly in <beans> or in a readable import: "+
				"name the activemq.xml of ActiveMQ Classic (Artemis is not supported)",
			c.Path,
		)
	}
	var names []string
	for _, b := range brokers {
		name := cmp.Or(b.property("brokerName").valueNode().peekText(), "localhost")
		names = append(names, name)
		selected := c.Broker == "" || c.Broker == name || c.Broker == b.attribute("id").peekText()
		if c.broker == nil && selected {
			c.broker = b
		}
	}
	if c.broker == nil {
		return fmt.Errorf("%s has no broker %q: set --broker to one of %s", c.Path, c.Broker, strings.Join(names, ", "))
	}
	c.reportOtherBrokers(brokers, names)
	return nil
}

// reportOtherBrokers sets the status of the brokers that are not imported. names holds the name of each broker.
func (c *converter) reportOtherBrokers(brokers []*node, names []string) {
	for i, b := range brokers {
		if b == c.broker {
			continue
		}
		if c.Broker != "" {
			b.notNeeded("--broker selects another broker.")
		} else {
			b.unsupported(
				"A Baton cluster replaces one broker, and only the first broker was imported. "+
					"Import this one separately with --broker %s.",
				names[i],
			)
		}
	}
}

// warn adds a warning about a node to the report, in addition to its status. It does nothing for a
// nil node. A warning does not affect the exit code.
func (c *converter) warn(n *node, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if n != nil && !slices.Contains(c.warnings[n], text) {
		c.warnings[n] = append(c.warnings[n], text)
	}
}
