package xmlimport

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"baton/node/pkg/escape"
)

// Status is the outcome of importing one setting.
type Status string

// Statuses of a setting.
const (
	Converted   Status = "converted"   // Baton's configuration has an equivalent
	NotNeeded   Status = "not needed"  // Baton behaves like ActiveMQ without an equivalent
	Warned      Status = "warning"     // Baton has no equivalent, but most clients work without one
	Unsupported Status = "unsupported" // clients that use the setting fail, or the setting is unknown
)

// OtherDifferences refers to the differences from ActiveMQ that no setting causes, and that a [Report] therefore omits.
const OtherDifferences = "Other differences from ActiveMQ can break an application. Check their list:\n" +
	"  baton help activemq-differences"

// Report describes the outcome of an import. It omits the parts of the input that only group or name
// other settings, and the content of an element whose own explanation covers that content.
type Report struct {
	// Items holds the unsupported settings, then the converted ones, and then those that are not
	// needed. Each group is in source order.
	Items []Item
	// Warnings holds the other differences that the input causes. A converted setting can have warnings too.
	Warnings []Warning
}

// Item is the outcome for one setting.
type Item struct {
	File        string `json:"file"`
	Line        int    `json:"line"`
	Kind        Kind   `json:"kind"`
	Element     string `json:"element"`           // the element itself, or the one that contains the setting
	Subject     string `json:"subject,omitempty"` // identifies the element, such as queue="orders"
	Name        string `json:"name,omitempty"`    // name of an attribute or option
	Status      Status `json:"status"`            // never Warned
	Explanation string `json:"explanation"`
}

// Warning describes a difference from ActiveMQ that the operator should review.
type Warning struct {
	File    string `json:"file"`
	Line    int    `json:"line"`
	Setting string `json:"setting"` // in the format of [Item.Label]
	Text    string `json:"text"`
}

// Label returns the name of the setting, such as `<policyEntry queue="orders"> memoryLimit`.
func (i Item) Label() string {
	element := "<" + strings.TrimSpace(i.Element+" "+i.Subject) + ">"
	switch i.Kind {
	case Attribute:
		return element + " " + i.Name
	case Option:
		return element + " URI option " + i.Name
	case Text:
		return element + " text"
	case Setting, Property:
		return i.Element
	}
	return element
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

// Summary returns the number of problems as text, such as "1 unsupported setting and 2 warnings".
func (r Report) Summary() string {
	count := func(n int, noun string) string {
		switch n {
		case 0:
			return "no " + noun + "s"
		case 1:
			return "1 " + noun
		}
		return fmt.Sprintf("%d %ss", n, noun)
	}
	return count(r.Count(Unsupported), "unsupported setting") + " and " + count(len(r.Warnings), "warning")
}

// String returns the report as text, with the problems first and one line for each setting.
func (r Report) String() string {
	sections := map[Status][]string{}
	add := func(status Status, file string, line int, setting, text string) {
		entry := fmt.Sprintf("%s:%d: %s: %s", filepath.Base(file), line, setting, text)
		sections[status] = append(sections[status], escape.Text(entry))
	}
	for _, item := range r.Items {
		add(item.Status, item.File, item.Line, item.Label(), item.Explanation)
	}
	for _, w := range r.Warnings {
		add(Warned, w.File, w.Line, w.Setting, w.Text)
	}
	text := capitalize(r.Summary()) + "\n\n" + OtherDifferences + "\n"
	for _, status := range statusOrder {
		if lines := sections[status]; lines != nil {
			text += fmt.Sprintf("\n%s (%d)\n  %s\n", headings[status], len(lines), strings.Join(lines, "\n  "))
		}
	}
	return text
}

func capitalize(text string) string { return strings.ToUpper(text[:1]) + text[1:] }

var (
	statusOrder = []Status{Unsupported, Warned, Converted, NotNeeded}
	headings    = map[Status]string{
		Unsupported: "Unsupported",
		Warned:      "Warnings",
		Converted:   "Converted",
		NotNeeded:   "Not needed",
	}
)

// report lists the nodes that have an explanation.
func (c *converter) report() Report {
	r := Report{Items: []Item{}}
	for _, document := range c.documents {
		for _, n := range document.children {
			c.addToReport(&r, n, "")
		}
	}
	slices.SortStableFunc(r.Items, func(a, b Item) int {
		return slices.Index(statusOrder, a.Status) - slices.Index(statusOrder, b.Status)
	})
	r.Warnings = mergeWarnings(r.Warnings)
	return r
}

// addToReport adds n and its descendants. inherited is the explanation of the nearest ancestor that
// has one.
func (c *converter) addToReport(r *Report, n *node, inherited string) {
	item := n.item()
	warnings := c.warnings[n]
	hasOwnExplanation := n.explanation != "" && n.explanation != inherited
	switch {
	case n.status == Unsupported:
		item.Explanation = c.explainUnsupported(n)
		r.Items = append(r.Items, item)
		return
	case n.status == Warned:
		warnings = append([]string{n.explanation}, warnings...)
	case n.status == NotNeeded && warnings != nil:
		// The warnings replace the item.
	case hasOwnExplanation && n != n.parent.subject(): // the parent's label already shows its subject
		r.Items = append(r.Items, item)
	}
	for _, text := range warnings {
		r.Warnings = append(r.Warnings, Warning{File: n.file, Line: n.line, Setting: item.Label(), Text: text})
	}
	for _, child := range n.children {
		c.addToReport(r, child, cmp.Or(n.explanation, inherited))
	}
}

// explainUnsupported returns the explanation of an unsupported node. It includes the problems of the
// descendants, which are its causes, and all their warnings, which are its consequences.
func (c *converter) explainUnsupported(n *node) string {
	causes := []string{n.explanation}
	consequences := []string{}
	for descendant := range n.all() {
		if descendant.status == Unsupported && descendant.explanation != n.explanation {
			label := cmp.Or(descendant.item().Name, descendant.item().Label())
			causes = append(causes, label+": "+descendant.explanation)
		}
		consequences = append(consequences, c.warnings[descendant]...)
	}
	return strings.Join(append(causes, slices.Compact(consequences)...), " ")
}

// mergeWarnings replaces the warnings of a file that have the same text with one that names all their
// settings. The result is never nil.
func mergeWarnings(list []Warning) []Warning {
	type key struct{ file, text string }
	merged := []Warning{}
	others := map[key][]string{} // settings of the warnings after the first
	for _, w := range list {
		k := key{w.File, w.Text}
		if _, seen := others[k]; seen {
			others[k] = append(others[k], fmt.Sprintf("%s on line %d", w.Setting, w.Line))
		} else {
			merged = append(merged, w)
			others[k] = nil
		}
	}
	for i, w := range merged {
		if settings := others[key{w.File, w.Text}]; settings != nil {
			merged[i].Text += " The same applies to " + strings.Join(settings, ", ") + "."
		}
	}
	return merged
}

// belongsToParent reports whether a node is an attribute, an option or a text within an element.
func (n *node) belongsToParent() bool {
	if n.kind == Text {
		return !n.parent.isDocument()
	}
	return n.kind == Attribute || n.kind == Option
}

// item returns the position, name and status of a node.
func (n *node) item() Item {
	item := Item{
		File:        n.file,
		Line:        n.line,
		Kind:        n.kind,
		Element:     n.elementLabel(),
		Status:      n.status,
		Explanation: n.explanation,
	}
	if n.kind == Attribute || n.kind == Option {
		item.Name = n.qualifiedName()
	}
	element := n
	for element.belongsToParent() {
		element = element.parent
	}
	if subject := element.subject(); subject != nil && subject != n {
		item.Subject = fmt.Sprintf(`%s="%.60s"`, subject.name, subject.value)
	}
	return item
}

// subject returns the attribute that distinguishes an element from others of its type, or nil. None
// of these attributes holds a secret, unless it is a URL.
func (n *node) subject() *node {
	if n.role != roleBean || n.isBroker() {
		return nil
	}
	for _, name := range []string{"topic", "queue", "physicalName", "name", "username", "resource", "id"} {
		if a := n.attribute(name); a != nil && !strings.Contains(a.value, "://") {
			return a
		}
	}
	return nil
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
		class := n.attribute("class").peekText()
		withoutPackage := class[strings.LastIndex(class, ".")+1:]
		return strings.TrimSpace(n.qualifiedName() + " " + withoutPackage)
	case n.name == "property":
		return strings.TrimSpace(n.qualifiedName() + " " + n.propertyName())
	}
	return n.qualifiedName()
}
