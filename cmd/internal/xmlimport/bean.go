package xmlimport

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// role is the meaning of a node in Spring's object model. These two fragments define the same bean:
//
//	<policyEntry queue="a"/>
//	<bean class="org.apache.activemq.broker.region.policy.PolicyEntry"><property name="queue" value="a"/></bean>
type role int

const (
	roleNone      role = iota // not valid in its position
	roleBean                  // an object
	roleProperty              // a named value or a list of beans
	roleSyntax                // part of its parent's notation, such as class="..." or <list>
	roleNamespace             // a namespace declaration or schema location
)

// Namespace URIs.
const (
	activeMQSpace       = "http://activemq.apache.org/schema/core"
	schemaInstanceSpace = "http://www.w3.org/2001/XMLSchema-instance"
	propertySpace       = "http://www.springframework.org/schema/p"
)

// lifecycleAttributes are the attributes that Spring itself interprets on every bean.
var lifecycleAttributes = strings.Fields("id class init-method destroy-method depends-on lazy-init scope singleton")

// syntaxAttributes lists the attributes that belong to the notation of Spring's own elements.
var syntaxAttributes = map[string]string{
	"bean":            "name",
	"property":        "name value ref",
	"constructor-arg": "name value ref index type",
	"value":           "type",
	"ref":             "bean local",
	"prop":            "key",
	"list":            "value-type list-class",
	"set":             "value-type set-class",
}

// assignRoles sets the roles of the descendants of n, whose own role is already set.
func (n *node) assignRoles() {
	for _, child := range n.children {
		child.role = child.findRole()
		child.assignRoles()
	}
}

// findRole derives the role of n from its kind and position. The role of its parent must be set.
func (n *node) findRole() role {
	switch n.kind {
	case Attribute:
		return n.findAttributeRole()
	case Element:
		return n.findElementRole()
	case Text:
		hasSiblingElements := n.parent.firstElement() != nil
		if n.parent.valueNode() == n && !hasSiblingElements {
			return roleSyntax
		}
	}
	return roleNone
}

// findAttributeRole returns the role of an attribute. On a bean, an attribute without a prefix or in
// Spring's p namespace is a property, unless Spring itself interprets it.
func (n *node) findAttributeRole() role {
	declaresNamespace := n.prefix == "xmlns" || n.qualifiedName() == "xmlns"
	if declaresNamespace || n.space == schemaInstanceSpace {
		return roleNamespace
	}
	syntax := strings.Fields(syntaxAttributes[n.parent.name])
	switch {
	case n.prefix == "" && slices.Contains(syntax, n.name):
		return roleSyntax
	case n.parent.role != roleBean:
		return roleNone
	case slices.Contains(lifecycleAttributes, n.qualifiedName()):
		return roleSyntax
	case n.prefix == "" || n.space == propertySpace:
		return roleProperty
	}
	return roleNone
}

// findElementRole returns the role of an element. Beans and properties alternate as parent and child.
// Spring's value and collection elements within a property are only syntax.
func (n *node) findElementRole() role {
	parent := n.parent
	switch {
	case parent.isDocument() || parent.isBeanList():
		return roleBean
	case parent.role == roleBean && !parent.isCollection():
		return roleProperty
	case slices.Contains([]string{"list", "set", "array", "value", "ref", "props", "prop", "null"}, n.name):
		return roleSyntax
	}
	return roleBean
}

// isBeanList reports whether n is an element whose children are top-level beans.
func (n *node) isBeanList() bool {
	return n.role == roleBean && (n.name == "beans" || n.name == "blueprint")
}

// isCollection reports whether n is a top-level util:list or util:set.
func (n *node) isCollection() bool {
	return n.role == roleBean && (n.name == "list" || n.name == "set")
}

// classTypes maps the Java classes whose XBean element name differs from the class name.
var classTypes = map[string]string{
	"BrokerService":                                     "broker",
	"ActiveMQQueue":                                     "queue",
	"ActiveMQTopic":                                     "topic",
	"KahaDBPersistenceAdapter":                          "kahaDB",
	"MultiKahaDBPersistenceAdapter":                     "mKahaDB",
	"FilteredKahaDBPersistenceAdapter":                  "filteredKahaDB",
	"JDBCPersistenceAdapter":                            "jdbcPersistenceAdapter",
	"ElectingLevelDBStore":                              "replicatedLevelDB",
	"LevelDBPersistenceAdapter":                         "levelDB",
	"DiscardingDeadLetterStrategy":                      "discarding",
	"SpringSslContext":                                  "sslContext",
	"DefaultAuthorizationMap":                           "authorizationMap",
	"DiscoveryNetworkConnector":                         "networkConnector",
	"VMPendingQueueMessageStoragePolicy":                "vmQueueCursor",
	"VMPendingSubscriberMessageStoragePolicy":           "vmCursor",
	"VMPendingDurableSubscriberMessageStoragePolicy":    "vmDurableCursor",
	"FilePendingQueueMessageStoragePolicy":              "fileQueueCursor",
	"FilePendingSubscriberMessageStoragePolicy":         "fileCursor",
	"FilePendingDurableSubscriberMessageStoragePolicy":  "fileDurableSubscriberCursor",
	"StorePendingQueueMessageStoragePolicy":             "storeCursor",
	"StorePendingDurableSubscriberMessageStoragePolicy": "storeDurableSubscriberCursor",
}

// beanType returns the XBean element name of a bean, such as "policyEntry". For a class that is not
// part of ActiveMQ, it returns the full class name.
func (n *node) beanType() string {
	if n == nil {
		return ""
	}
	class := strings.TrimSpace(n.attribute("class").peekText())
	if class == "" {
		return n.name
	}
	simpleName := class[strings.LastIndex(class, ".")+1:]
	name := strings.TrimPrefix(simpleName, "XBean")
	if !strings.HasPrefix(class, "org.apache.activemq.") || name == "" {
		return class
	}
	lowerCamelCase := strings.ToLower(name[:1]) + name[1:]
	return cmp.Or(classTypes[name], lowerCamelCase)
}

// propertyName returns the name of a property, which is written as <property name="x">, as the attribute
// p:x or p:x-ref, or as an element or attribute named x.
func (n *node) propertyName() string {
	switch {
	case n.kind == Element && n.name == "property":
		return n.attribute("name").peekText()
	case n.space == propertySpace:
		return strings.TrimSuffix(n.name, "-ref")
	}
	return n.name
}

// property returns the property of a bean that has one of the given names, or nil. If there are
// several, it returns the last one, as Spring does.
func (n *node) property(names ...string) *node {
	if n != nil {
		for _, p := range slices.Backward(n.children) {
			if p.role == roleProperty && slices.Contains(names, p.propertyName()) {
				return p
			}
		}
	}
	return nil
}

const noSuchBean = "The value does not name a bean of the imported files. Define the bean inside this element."

// beans returns the beans that a property contains or refers to. The property then needs no
// status of its own.
// If the property has a value but no beans, it is reported as unsupported.
func (n *node) beans() (list []*node) {
	if n == nil {
		return nil
	}
	list = n.appendBeans(nil, map[*node]bool{})
	for _, b := range list {
		b.attribute("class").markUsed()
	}
	if n.role != roleProperty {
		return list
	}
	n.container = true
	hasReference := n.attribute("ref") != nil || n.child(Element, "ref") != nil
	hasContent := n.valueNode() != nil || hasReference
	if len(list) == 0 && hasContent {
		n.unsupported(noSuchBean)
	}
	return list
}

// appendBeans appends the beans that n contains or refers to. It replaces a reference to a
// collection with the collection's beans. expanded holds the collections that were already replaced.
func (n *node) appendBeans(list []*node, expanded map[*node]bool) []*node {
	n.markUsed() // the value may be a reference
	switch target := n.target; {
	case target == nil || expanded[target]:
	case target.isCollection():
		expanded[target] = true
		target.container = true
		list = target.appendBeans(list, expanded)
	default:
		list = append(list, target)
	}
	for _, child := range n.children {
		switch child.role {
		case roleBean:
			list = append(list, child)
		case roleSyntax:
			list = child.appendBeans(list, expanded)
		}
	}
	return list
}

// bean returns the first bean of a property if it has the given type, and nil otherwise.
func (n *node) bean(beanType string) *node {
	list := n.beans()
	if len(list) == 0 || list[0].beanType() != beanType {
		return nil
	}
	return list[0]
}

// reference returns the ID of the bean to which an attribute refers, or "".
// It recognizes ref="id", <ref bean="id">, p:name-ref="id" and name="#id".
func (n *node) reference() string {
	if n.kind != Attribute {
		return ""
	}
	isRef := n.name == "ref" || n.parent.name == "ref"
	switch {
	case n.role == roleSyntax && isRef:
		return n.value
	case n.space == propertySpace && strings.HasSuffix(n.name, "-ref"):
		return n.value
	case n.role == roleProperty && strings.HasPrefix(n.value, "#"):
		return n.value[1:]
	}
	return ""
}

// valueNode returns the attribute, option or text that holds the value of a property, or nil.
func (n *node) valueNode() *node {
	switch {
	case n == nil || n.kind != Element:
		return n
	case n.role != roleProperty && n.role != roleSyntax:
		return nil
	}
	return cmp.Or(n.attribute("value"), n.child(Element, "value").textChild(), n.textChild())
}

// values returns the nodes that hold the values of a property, which may be a list.
func (n *node) values() (list []*node) {
	if n == nil {
		return nil
	}
	for v := range n.all() {
		if v.kind == Element {
			continue
		}
		// A property that is an attribute holds its own value. An element has its value in a child.
		if v == n || v.parent.valueNode() == v {
			list = append(list, v)
		}
	}
	return list
}

var encryptedValue = regexp.MustCompile(`\bENC\(.*\)`)

// text returns the value of a property, without surrounding spaces. ok is false if the property is
// missing or if only ActiveMQ can compute the value. The property is then reported as unsupported.
func (n *node) text() (value string, ok bool) {
	if n == nil {
		return "", false
	}
	switch v := n.valueNode(); {
	case v == nil:
		n.unsupported("This property needs a literal value. Write it as an attribute.")
	case encryptedValue.MatchString(v.rawText()):
		n.unsupported(
			"The value is encrypted with Jasypt, ENC(...). " +
				"Decrypt it with \"activemq decrypt\", and put the result in the file or in a file for --properties.",
		)
	case strings.Contains(v.value, "#{"):
		n.unsupported("The value is a Spring expression, #{...}. Replace it with its result or with a ${...} placeholder.")
	default:
		return strings.TrimSpace(v.value), true
	}
	return "", false
}

// textOr is like text, but returns a default for a missing or unusable value.
func (n *node) textOr(otherwise string) string {
	if value, ok := n.text(); ok {
		return value
	}
	return otherwise
}

// hasValue reports whether a property has one of some lower-case values. It returns false for a missing
// property. It does not mark the value as used, so call it only to choose between a warning and no warning.
// For a boolean property, use hasBool.
func (n *node) hasValue(values ...string) bool {
	return slices.Contains(values, strings.ToLower(strings.TrimSpace(n.valueNode().peekText())))
}

// hasBool reports whether a boolean property has the given value. It returns false for a missing or invalid property,
// and for a value that only ActiveMQ can compute. Unlike with boolOr, such a value is not a problem.
func (n *node) hasBool(want bool) bool {
	v := n.valueNode()
	isUnresolved := v == nil || (v.expansion != nil && v.expansion.err != nil)
	if isUnresolved || encryptedValue.MatchString(v.value) || strings.Contains(v.value, "#{") {
		return false
	}
	return n.boolOr(!want) == want
}

// boolOr returns the value of a boolean property, in any of Spring's spellings. It returns the
// default if the property is missing or invalid. An invalid property is reported as unsupported.
//
// ActiveMQ reads a URI option without Spring, and takes every value except true as false.
// An option that is neither true nor false is reported as a warning.
func (n *node) boolOr(otherwise bool) bool {
	value, ok := n.text()
	if !ok {
		return otherwise
	}
	value = strings.ToLower(value)
	if n.kind == Option && value != "true" && value != "false" {
		n.differs("ActiveMQ reads this value as false, and so does the import. Only true enables a URI option.")
		return false
	}
	switch value {
	case "true", "on", "yes", "1":
		return true
	case "false", "off", "no", "0":
		return false
	}
	n.unsupported("The value is not a boolean. Use true or false.")
	return otherwise
}

// intOr is like boolOr for an integer property.
func (n *node) intOr(otherwise int64) int64 {
	value, ok := n.text()
	if !ok {
		return otherwise
	}
	i, err := strconv.ParseInt(value, 10, 64)
	if err != nil {
		n.unsupported("The value is not an integer. Correct it.")
		return otherwise
	}
	return i
}

// millisOr is like boolOr for a number of milliseconds. A negative number becomes 0, and a number
// that is too large for a Duration becomes the longest whole number of hours.
func (n *node) millisOr(otherwise time.Duration) time.Duration {
	const longest = math.MaxInt64 / time.Hour * time.Hour
	millis := n.intOr(otherwise.Milliseconds())
	millis = min(max(millis, 0), longest.Milliseconds())
	return time.Duration(millis) * time.Millisecond
}
