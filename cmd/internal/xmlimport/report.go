package xmlimport

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"baton/node/escape"
)

// Status is the outcome of importing one item.
type Status string

// Values of Item.Status.
const (
	Converted   Status = "converted"   // Baton's configuration has an equivalent
	NotNeeded   Status = "not needed"  // clients work without an equivalent
	Unsupported Status = "unsupported" // Baton behaves differently, or the item is unknown
)

// Report lists every element, attribute, text and URI option of the input, in source order.
type Report struct {
	Items    []Item    `json:"items"`
	Warnings []Warning `json:"warnings"`
}

// Item is the outcome for one part of the input.
type Item struct {
	File        string `json:"file"`
	Line        int    `json:"line"`
	Kind        Kind   `json:"kind"`
	Element     string `json:"element"`        // the element itself, or the one that contains the item
	Name        string `json:"name,omitempty"` // name of an attribute or option
	Status      Status `json:"status"`
	Explanation string `json:"explanation"`
	// Derived is true if the status follows from an enclosing or nested item, which has the reason.
	Derived bool `json:"derived"`
}

// Warning describes a difference from ActiveMQ that the operator should review.
type Warning struct {
	File string `json:"file"`
	Line int    `json:"line"`
	Text string `json:"text"`
}

// Label returns a short description of the item, such as "<broker> useJmx".
func (i Item) Label() string {
	switch i.Kind {
	case Attribute:
		return "<" + i.Element + "> " + i.Name
	case Option:
		return "<" + i.Element + "> URI option " + i.Name
	case Text:
		return "<" + i.Element + "> text"
	case Setting, Property:
		return i.Element
	}
	return "<" + i.Element + ">"
}

// Count returns the number of items that have a status.
func (r Report) Count(status Status) (n int) {
	for _, item := range r.Items {
		if item.Status == status {
			n++
		}
	}
	return n
}

// Summary returns the number of items of each status as text.
func (r Report) Summary() string {
	return fmt.Sprintf("%d converted, %d not needed, %d unsupported", r.Count(Converted), r.Count(NotNeeded), r.Count(Unsupported))
}

// String returns the report as text, with one line for each warning and item.
func (r Report) String() string {
	var out strings.Builder
	fmt.Fprintf(&out, "Elements and attributes: %s\n", r.Summary())
	if len(r.Warnings) > 0 {
		out.WriteString("\nWarnings\n")
	}
	for _, w := range r.Warnings {
		fmt.Fprintln(&out, escape.Text(fmt.Sprintf("  %s:%d: %s", w.File, w.Line, w.Text)))
	}
	file := ""
	for _, item := range r.Items {
		if item.File != file {
			file = item.File
			fmt.Fprintf(&out, "\n%s\n", escape.Text(file))
		}
		fmt.Fprintln(&out, escape.Text(fmt.Sprintf("  line %-4d %-11s  %s: %s", item.Line, item.Status, item.Label(), item.Explanation)))
	}
	return out.String()
}

// report gives each remaining node a status, and lists all nodes.
func (c *converter) report() Report {
	r := Report{Warnings: append([]Warning{}, c.warnings...)}
	slices.SortStableFunc(r.Warnings, func(a, b Warning) int { return cmp.Or(cmp.Compare(a.File, b.File), a.Line-b.Line) })
	for _, document := range c.documents {
		for _, n := range document.children {
			r.Items = appendItems(r.Items, n, nil)
		}
	}
	return r
}

// appendItems appends the items of n and its descendants. cover is the nearest ancestor whose
// status applies to all its descendants, or nil.
func appendItems(items []Item, n, cover *node) []Item {
	item := Item{File: n.file, Line: n.line, Kind: n.kind, Element: n.elementLabel()}
	if n.kind == Attribute || n.kind == Option {
		item.Name = n.qualifiedName()
	}
	switch {
	case n.status != "":
	case cover != nil:
		item.Derived = true
		n.setStatus(cover.status, false, "Part of <%s> on line %d.", cover.elementLabel(), cover.line)
	case n.role == roleNamespace:
		n.notNeeded("XML namespace or schema declaration.")
	case n.role == roleSyntax:
		item.Derived = true
		n.setStatus(n.parent.status, false, "Part of <%s> on line %d.", n.parent.elementLabel(), n.parent.line)
	case n.container:
		item.Derived = true
		n.summarizeBeans()
	default:
		item.Derived = n.applyCatalog()
	}
	item.Status, item.Explanation = n.status, n.explanation
	items = append(items, item)
	if n.coversAll {
		cover = n
	}
	for _, child := range n.children {
		items = appendItems(items, child, cover)
	}
	return items
}

// summarizeBeans derives the status of a property from the beans in it.
func (n *node) summarizeBeans() {
	found := map[Status]bool{}
	for _, b := range n.beans() {
		if b.status == "" {
			b.applyCatalog()
		}
		found[b.status] = true
	}
	switch {
	case found[Converted]:
		n.setStatus(Converted, false, "See its content.")
	case found[Unsupported]:
		n.setStatus(Unsupported, false, "See its content.")
	default:
		n.setStatus(NotNeeded, false, "Baton needs none of its content.")
	}
}

// elementLabel returns the name of the element that n is or belongs to. It adds the class or
// property name to Spring's generic elements.
func (n *node) elementLabel() string {
	switch {
	case n.kind == Doctype:
		return "!DOCTYPE"
	case n.kind == Setting:
		return strings.TrimPrefix(n.name, jaasPackage)
	case n.kind == Property: // a malformed line may contain a password
		return "entry"
	case n.kind != Element:
		return n.parent.elementLabel()
	case n.name == "bean":
		class := n.attribute("class").rawText()
		return strings.TrimSpace(n.qualifiedName() + " " + class[strings.LastIndex(class, ".")+1:])
	case n.name == "property":
		return strings.TrimSpace(n.qualifiedName() + " " + n.propertyName())
	}
	return n.qualifiedName()
}
