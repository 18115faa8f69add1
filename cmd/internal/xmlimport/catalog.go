package xmlimport

import (
	"path"
	"slices"
	"strings"
)

// Entry describes how the importer treats some beans, properties or URI options. The report and the
// manual both use these descriptions.
//
// A converted entry is only documentation: a converter must handle the node, or else it is
// unsupported.
type Entry struct {
	Names       []string // patterns in the syntax of [path.Match]
	Status      Status   // empty for a property that only holds beans
	Explanation string   // empty for a property that the explanation of its bean covers
	// Harmless lists the values, in lower case, with which ActiveMQ behaves like Baton. The property
	// is then not needed.
	Harmless []string
	// Properties describes the properties of a bean. If it is empty, the status of the bean applies
	// to all its content.
	Properties []Entry
}

// Section is a group of related beans.
type Section struct {
	Title string
	Beans []Entry
}

// Catalog returns the descriptions of all beans, URI schemes and URI options that the importer
// knows. The caller must not modify the result.
func Catalog() []Section {
	return append(slices.Clip(catalog), Section{"Connector URI schemes", connectorSchemes}, Section{"Connector URI options", connectorOptions})
}

func converted(names, explanation string) Entry {
	return Entry{Names: strings.Fields(names), Status: Converted, Explanation: explanation}
}

func notNeeded(names, explanation string) Entry {
	return Entry{Names: strings.Fields(names), Status: NotNeeded, Explanation: explanation}
}

func warning(names, explanation string) Entry {
	return Entry{Names: strings.Fields(names), Status: Warned, Explanation: explanation}
}

func unsupported(names, explanation string) Entry {
	return Entry{Names: strings.Fields(names), Status: Unsupported, Explanation: explanation}
}

// containers describes properties that only hold beans.
func containers(names string) Entry { return Entry{Names: strings.Fields(names)} }

func (e Entry) unless(values ...string) Entry {
	e.Harmless = values
	return e
}

func (e Entry) with(properties ...Entry) Entry {
	e.Properties = properties
	return e
}

// findEntry returns the first entry that matches a name, or nil.
func findEntry(entries []Entry, name string) *Entry {
	for i, e := range entries {
		if slices.ContainsFunc(e.Names, func(pattern string) bool {
			ok, _ := path.Match(pattern, name) // the patterns are valid
			return ok
		}) {
			return &entries[i]
		}
	}
	return nil
}

// catalogEntry returns the description of a node, or nil.
func (n *node) catalogEntry() *Entry {
	switch {
	case n.kind == Option:
		return findEntry(connectorOptions, optionPrefix.ReplaceAllString(n.name, ""))
	case n.role == roleBean:
		for _, section := range catalog {
			if e := findEntry(section.Beans, n.beanType()); e != nil {
				return e
			}
		}
	case n.role == roleProperty:
		if bean := n.parent.catalogEntry(); bean != nil {
			return findEntry(bean.Properties, n.propertyName())
		}
	}
	return nil
}

// applyCatalog sets the status of the nodes that no converter has handled, and that the status of no
// ancestor covers.
func (c *converter) applyCatalog() {
	var visit func(parent *node)
	visit = func(parent *node) {
		for _, n := range parent.children {
			if n.status == "" && n.role != roleNamespace && n.role != roleSyntax && !n.container {
				n.applyCatalog()
			}
			if !n.coversAll {
				visit(n)
			}
		}
	}
	for _, document := range c.documents {
		visit(document)
	}
}

// applyCatalog sets the status of a node that no converter has handled.
func (n *node) applyCatalog() {
	switch e := n.catalogEntry(); {
	case e == nil && n.kind == Text:
		n.unsupported("Text is not expected here. Remove it, or make it a comment.")
	case e == nil && n.role == roleBean && n.attribute("class") != nil:
		n.unsupported(noJavaClasses)
	case e == nil:
		n.unsupported("The importer does not know this %s. Check its spelling, and whether clients depend on it.", n.kind)
	case e.Status == Converted && n.parent.isBeanList() && (n.beanType() == "queue" || n.beanType() == "topic"):
		n.notNeeded("Names a destination for other beans. The broker does not declare it.")
	case e.Status == Converted:
		n.unsupported("This %s has no effect in this position, or a later one replaces it. Move or remove it.", n.kind)
	case e.Status == "":
		n.beans() // reports a value that is not a bean
	case n.hasValue(e.Harmless...):
		n.valueNode().markUsed()
		n.notNeeded("With this value, ActiveMQ behaves like Baton.")
	default:
		if e.Status == Unsupported && e.Harmless != nil {
			n.valueNode().markUsed() // the exit code depends on the value
		}
		n.setStatus(e.Status, e.Status == Unsupported || len(e.Properties) == 0, "%s", e.Explanation)
	}
}
