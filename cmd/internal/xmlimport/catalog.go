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
	// is then not needed. "true" or "false" alone marks a boolean property, and stands for all its spellings.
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
	schemes := Section{"Connector URI schemes", connectorSchemes}
	options := Section{"Connector URI options", connectorOptions}
	return append(slices.Clip(catalog), schemes, options)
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

// unless returns a copy of e with the values, in lower case, for which the property is not needed.
func (e Entry) unless(values ...string) Entry {
	e.Harmless = values
	return e
}

// with returns a copy of e with the entries for the properties of the bean.
func (e Entry) with(properties ...Entry) Entry {
	e.Properties = properties
	return e
}

// isHarmless reports whether a property has one of the values in e.Harmless. It reports an invalid boolean.
func (e Entry) isHarmless(p *node) bool {
	if len(e.Harmless) == 1 && (e.Harmless[0] == "true" || e.Harmless[0] == "false") {
		return p.hasBool(e.Harmless[0] == "true")
	}
	return p.hasValue(e.Harmless...)
}

// findEntry returns the first entry that matches a name, or nil.
func findEntry(entries []Entry, name string) *Entry {
	for i, e := range entries {
		for _, pattern := range e.Names {
			matches, _ := path.Match(pattern, name) // the patterns are valid
			if matches {
				return &entries[i]
			}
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
// ancestor covers. A top-level bean without a status of its own is also covered if only covered nodes
// refer to it, such as the connection pool of a JDBC store.
func (c *converter) applyCatalog() {
	w := catalogWalk{pending: c.findPendingBeans()}
	for _, document := range c.documents {
		w.visit(document, notCovered)
	}
	for i := 0; i < len(w.covered); i++ { // the visits append to the list
		w.visitPending(w.covered[i], covered)
	}
	for _, b := range c.beans { // beans that only refer to each other
		w.visitPending(b, notCovered)
	}
}

// findPendingBeans returns the referenced beans that get a status neither from a converter nor from their
// catalog entry.
func (c *converter) findPendingBeans() map[*node]bool {
	pending := map[*node]bool{}
	for _, document := range c.documents {
		for n := range document.all() {
			if n.target == nil || n.target.status != "" {
				continue
			}
			entry := n.target.catalogEntry()
			catalogSetsStatus := entry != nil && entry.Status != Converted // only a converter can set Converted
			if !catalogSetsStatus {
				pending[n.target] = true
			}
		}
	}
	return pending
}

// A catalogWalk holds the state of [converter.applyCatalog].
type catalogWalk struct {
	pending map[*node]bool // beans whose status depends on the nodes that refer to them
	covered []*node        // targets of the references in covered nodes
}

// coverage says whether the status of an ancestor, or of a referring node, already applies to a node.
type coverage uint8

const (
	notCovered coverage = iota
	covered
)

// visit applies the catalog to n and its descendants, except for pending beans.
func (w *catalogWalk) visit(n *node, state coverage) {
	if w.pending[n] {
		return
	}
	isNotation := n.role == roleNamespace || n.role == roleSyntax || n.container
	needsStatus := n.status == "" && !n.isDocument() && !isNotation
	if needsStatus && state == notCovered {
		n.applyCatalog()
	}

	content := state
	if n.coversAll {
		content = covered
	}
	if content == covered && n.target != nil {
		// Visit the target later, because a node that is not covered may also refer to it.
		w.covered = append(w.covered, n.target)
	} else {
		w.visitPending(n.target, notCovered)
	}
	for _, child := range n.children {
		w.visit(child, content)
	}
}

// visitPending visits b if it is pending. b is then no longer pending.
func (w *catalogWalk) visitPending(b *node, state coverage) {
	if w.pending[b] {
		delete(w.pending, b)
		w.visit(b, state)
	}
}

// reportUnknown reports a node that has no catalog entry as unsupported.
func (n *node) reportUnknown() {
	switch {
	case n.kind == Text:
		n.unsupported("Text is not expected here. Remove it, or make it a comment.")
	case n.role == roleBean && n.attribute("class") != nil:
		n.unsupported(noJavaClasses)
	default:
		n.unsupported("The importer does not know this %s. Check its spelling, and whether clients depend on it.", n.kind)
	}
}

// applyCatalog sets the status of a node that no converter has handled. If the catalog lists such a node
// as converted, the node is in a position that no converter reads.
func (n *node) applyCatalog() {
	entry := n.catalogEntry()
	isDestination := n.beanType() == "queue" || n.beanType() == "topic"
	switch {
	case entry == nil:
		n.reportUnknown()
	case entry.Status == Converted && n.parent.isBeanList() && isDestination:
		n.notNeeded("Names a destination for other beans. The broker does not declare it.")
	case entry.Status == Converted:
		n.unsupported("This %s has no effect in this position, or a later one replaces it. Move or remove it.", n.kind)
	case entry.Status == "": // the property only holds beans
		n.beans() // reports a value that is not a bean
	case entry.isHarmless(n):
		n.valueNode().markUsed()
		if n.status == "" { // a misspelled URI option keeps its warning
			n.notNeeded("With this value, ActiveMQ behaves like Baton.")
		}
	default:
		if entry.Status == Unsupported && entry.Harmless != nil {
			n.valueNode().markUsed() // the exit code depends on the value
		}
		scope := nodeOnly
		if entry.Status == Unsupported || len(entry.Properties) == 0 {
			scope = withDescendants
		}
		n.setStatus(entry.Status, scope, "%s", entry.Explanation)
	}
}
