package activemq

import (
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
)

// view is the snapshot of MBeans that all Jolokia requests of one HTTP request share.
type view struct {
	source   Source
	query    url.Values
	broker   string // brokerName in the loaded MBeans
	all      []*mbean
	byName   map[string]*mbean
	workLeft int // remaining part of workBudget

	bytesLeft int // remaining part of resultBudget
}

// checkBudgets returns an error if the work budget or the result budget is exhausted.
func (v *view) checkBudgets() error {
	const format = "the request is too large; request fewer MBeans or attributes; the limit is %d %s"
	const maxMBeans = workBudget / resultCost
	if v.workLeft < 0 {
		return jolokiaError(http.StatusBadRequest, illegalArgument, format, maxMBeans, "MBeans")
	}
	if v.bytesLeft < 0 {
		return jolokiaError(http.StatusBadRequest, illegalArgument, format, resultBudget>>20, "MiB of results")
	}
	return nil
}

// chargeResult counts the values against the result budget, and then calls checkBudgets.
func (v *view) chargeResult(values ...any) error {
	for _, value := range values {
		v.bytesLeft -= sizeOf(value)
	}
	return v.checkBudgets()
}

// sizeOf estimates the memory for a result, in bytes.
func sizeOf(value any) int {
	size := valueBytes
	switch value := value.(type) {
	case string:
		size += len(value)
	case []any:
		for _, element := range value {
			size += sizeOf(element)
		}
	case map[string]any:
		for name, element := range value {
			size += len(name) + sizeOf(element)
		}
	}
	return size
}

// attributesOf returns all attributes of an MBean, and counts their lists of references as work.
func (v *view) attributesOf(o *mbean) map[string]any {
	all := o.attributes()
	for _, value := range all {
		list, _ := value.([]any)
		v.workLeft -= len(list)
	}
	return all
}

// loadMBeans builds the MBeans for the requested broker name, unless they are already loaded.
// Replacing the MBeans of another broker name counts against the work budget.
func (v *view) loadMBeans(asked objectName) {
	broker := asked.keys[brokerKey]
	anyBroker := broker == "" || strings.ContainsAny(broker, "*?")
	if anyBroker || broker == encodeNamePart(v.source.BrokerName) {
		broker = v.source.BrokerName
	}
	loaded := v.byName != nil
	if loaded {
		if v.broker == broker {
			return
		}
		v.workLeft -= resultCost * len(v.all)
	}

	v.all = v.source.buildMBeans(broker)
	v.broker = broker
	v.byName = map[string]*mbean{}
	for _, bean := range v.all {
		v.byName[bean.name.String()] = bean
	}
}

// findMBeans returns the MBeans that match a name or pattern. It fails when a budget is exhausted.
func (v *view) findMBeans(n objectName) ([]*mbean, error) {
	err := v.checkBudgets()
	if err != nil {
		return nil, err
	}
	v.loadMBeans(n)
	var found []*mbean
	if !n.isPattern() {
		if o := v.byName[n.String()]; o != nil {
			found = append(found, o)
		}
	} else {
		v.workLeft -= len(v.all) // examining an MBean costs one unit of workBudget
		for _, o := range v.all {
			if n.matchesName(o.name) {
				found = append(found, o)
			}
		}
	}
	v.workLeft -= resultCost * len(found)
	return found, v.checkBudgets()
}

// executeRequest returns the result of a Jolokia request. It also normalizes the request's MBean
// name.
func (v *view) executeRequest(q *request) (any, error) {
	switch q.Type {
	case "version":
		return map[string]any{
			"agent":    v.source.Status().Version,
			"protocol": "7.2",
			"config":   map[string]any{},
			"info":     map[string]any{"product": "baton", "vendor": "baton", "version": v.source.Status().Version},
		}, nil
	case "list":
		return v.listMBeans(q)
	case "read", "search":
		return v.readOrSearch(q)
	case "":
		return nil, jolokiaError(http.StatusBadRequest, illegalArgument, "No type given")
	case "exec", "write", "notification":
		return nil, jolokiaError(http.StatusForbidden, "java.lang.SecurityException",
			"%s is not allowed: the Jolokia endpoint is read-only", q.Type)
	default:
		return nil, jolokiaError(http.StatusBadRequest, illegalArgument, "No type with name '%s' exists", q.Type)
	}
}

// readOrSearch executes a request that names an MBean or a pattern. It normalizes q.MBean, which the
// response echoes.
func (v *view) readOrSearch(q *request) (any, error) {
	name, err := parseName(q.MBean)
	if err != nil {
		return nil, err
	}
	if len(q.MBean) > nameMax || len(name.keys[brokerKey]) > brokerMax {
		const format = "the request is too large; the limit is %d bytes for an MBean name, and %d for a broker name"
		return nil, jolokiaError(http.StatusBadRequest, illegalArgument, format, nameMax, brokerMax)
	}
	asked := q.MBean
	q.MBean = name.format(q.options.canonical)
	found, err := v.findMBeans(name)
	if err != nil {
		return nil, err
	}

	if q.Type == "search" {
		return v.listNames(found, q.options.canonical)
	}
	if name.isPattern() {
		return v.readAll(found, asked, q)
	}
	if len(found) == 0 {
		return nil, jolokiaError(http.StatusNotFound, noInstance, "%s", asked)
	}
	value, err := readAttributes(v.attributesOf(found[0]), q)
	if err != nil {
		return nil, err
	}
	return value, v.chargeResult(value)
}

// listNames returns the names of MBeans as the result of a search.
func (v *view) listNames(found []*mbean, canonical bool) ([]string, error) {
	names := []string{}
	for _, o := range found {
		name := o.name.format(canonical)
		if err := v.chargeResult(name); err != nil {
			return nil, err
		}
		names = append(names, name)
	}
	return names, nil
}

// readAttributes returns one of the attributes of an MBean, or a map if several are requested.
func readAttributes(all map[string]any, q *request) (any, error) {
	switch want := q.Attribute.(type) {
	case string:
		value, ok := all[want]
		if !ok {
			return nil, jolokiaError(http.StatusNotFound, noAttribute, "No such attribute: %s", want)
		}
		return selectPath(value, q.Path)
	case []string:
		out := map[string]any{}
		for _, name := range want {
			value, ok := all[name]
			if !ok {
				if !q.options.ignoreErrors {
					return nil, jolokiaError(http.StatusNotFound, noAttribute, "No such attribute: %s", name)
				}
				value = fmt.Sprintf("ERROR: No such attribute: %s (class %s)", name, noAttribute)
			}
			out[name] = value
		}
		return selectPath(out, q.Path)
	}
	return selectPath(all, q.Path)
}

// readAll returns the requested attributes, keyed by MBean name. It omits MBeans that have none of them.
// It fails if no MBean remains, or if a budget is exhausted. asked is the pattern as the client wrote it.
func (v *view) readAll(found []*mbean, asked string, q *request) (any, error) {
	wanted, _ := q.Attribute.([]string)
	if one, ok := q.Attribute.(string); ok {
		wanted = []string{one}
	}
	wantsAll := wanted == nil
	out := map[string]any{}
	for _, bean := range found {
		err := v.checkBudgets()
		if err != nil {
			return nil, err
		}
		attributes := v.attributesOf(bean)
		v.workLeft -= len(wanted) // each lookup of an attribute costs one unit of workBudget
		if !wantsAll {
			attributes = selectAttributes(attributes, wanted)
			if len(attributes) == 0 {
				continue
			}
		}
		name := bean.name.format(q.options.canonical)
		err = v.chargeResult(name, attributes)
		if err != nil {
			return nil, err
		}
		out[name] = attributes
	}
	if len(out) == 0 {
		return nil, jolokiaError(http.StatusNotFound, noInstance, "No MBean with pattern %s found for reading attributes", asked)
	}
	return selectPath(out, q.Path)
}

// selectAttributes returns the attributes with the given names. It ignores unknown names.
func selectAttributes(all map[string]any, names []string) map[string]any {
	selected := map[string]any{}
	for _, name := range names {
		if value, ok := all[name]; ok {
			selected[name] = value
		}
	}
	return selected
}

// selectPath returns the element of value at a Jolokia inner path.
func selectPath(value any, path string) (any, error) {
	selected, ok := selectSteps(value, splitPath(path))
	if !ok {
		return nil, jolokiaError(http.StatusNotFound, illegalArgument, "There is no value at the path %s", path)
	}
	return selected, nil
}

// selectSteps implements selectPath. The step "*" keeps a level, and applies the remaining steps to
// each of its elements. It omits the elements that lack them.
func selectSteps(value any, steps []string) (selected any, ok bool) {
	if len(steps) == 0 {
		return value, true
	}
	switch in := value.(type) {
	case map[string]any:
		return selectFromMap(in, steps[0], steps[1:])
	case []any:
		return selectFromList(in, steps[0], steps[1:])
	}
	return nil, false
}

// selectFromMap implements selectSteps for a map, in which a step is a key, or "*" for all elements.
func selectFromMap(in map[string]any, step string, rest []string) (selected any, ok bool) {
	if element, ok := in[step]; ok {
		return selectSteps(element, rest)
	}
	if step != "*" {
		return nil, false
	}
	out := map[string]any{}
	for key, element := range in {
		if value, ok := selectSteps(element, rest); ok {
			out[key] = value
		}
	}
	noElementMatches := len(in) > 0 && len(out) == 0
	return out, !noElementMatches
}

// selectFromList implements selectSteps for a list, in which a step is an index, or "*" for all elements.
func selectFromList(in []any, step string, rest []string) (selected any, ok bool) {
	if step != "*" {
		i, err := strconv.Atoi(step)
		if err != nil || i < 0 || i >= len(in) {
			return nil, false
		}
		return selectSteps(in[i], rest)
	}
	out := []any{}
	for _, element := range in {
		if value, ok := selectSteps(element, rest); ok {
			out = append(out, value)
		}
	}
	noElementMatches := len(in) > 0 && len(out) == 0
	return out, !noElementMatches
}

// listMBeans returns the metadata of all MBeans, keyed by domain and then by key properties. The path and
// the maximum depth of q select a part of the result.
func (v *view) listMBeans(q *request) (any, error) {
	byDomain, err := v.collectMetadata()
	if err != nil {
		return nil, err
	}
	value, err := selectPath(byDomain, normalizeListPath(q.Path))
	if err != nil {
		return nil, err
	}
	if q.options.maxDepth <= 0 { // no limit
		return value, nil
	}
	return limitDepth(value, q.options.maxDepth), nil
}

// collectMetadata returns the metadata of all MBeans, keyed by domain and then by key properties. It
// fails if a budget is exhausted.
func (v *view) collectMetadata() (map[string]any, error) {
	found, err := v.findMBeans(objectName{domain: "*", allowsMoreKeys: true})
	if err != nil {
		return nil, err
	}
	byDomain := map[string]any{}
	for _, bean := range found {
		attributes := attributeMetadata(v.attributesOf(bean))
		err = v.chargeResult(bean.name.String(), attributes)
		if err != nil {
			return nil, err
		}
		byKeys, ok := byDomain[bean.name.domain].(map[string]any)
		if !ok {
			byKeys = map[string]any{}
			byDomain[bean.name.domain] = byKeys
		}
		byKeys[bean.name.keyProperties()] = map[string]any{
			"attr":  attributes,
			"op":    map[string]any{},
			"class": bean.class,
			"desc":  "",
		}
	}
	return byDomain, nil
}

// attributeMetadata describes each attribute as a read-only attribute with the Java type of its value.
func attributeMetadata(attributes map[string]any) map[string]any {
	metadata := map[string]any{}
	for name, value := range attributes {
		metadata[name] = map[string]any{"rw": false, "type": javaType(value), "desc": ""}
	}
	return metadata
}

// normalizeListPath sorts the key properties in a path of the form DOMAIN/KEYS/..., because a client may
// write them in any order.
func normalizeListPath(path string) string {
	steps := splitPath(path)
	if len(steps) > 1 {
		domain, keys := steps[0], steps[1]
		name, err := parseName(domain + ":" + keys)
		if err == nil && !name.isPattern() {
			steps[1] = name.keyProperties()
		}
	}
	return joinPath(steps)
}

// limitDepth replaces maps that are nested deeper than depth with "1", as Jolokia does.
func limitDepth(value any, depth int) any {
	in, ok := value.(map[string]any)
	if !ok {
		return value
	}
	if depth == 0 {
		return "1"
	}
	out := make(map[string]any, len(in))
	for name, x := range in {
		out[name] = limitDepth(x, depth-1)
	}
	return out
}

func javaType(v any) string {
	switch v.(type) {
	case bool:
		return "boolean"
	case int:
		return "int"
	case int64, uint64:
		return "long"
	case float64:
		return "double"
	case []any:
		return "[Ljavax.management.ObjectName;"
	case map[string]any:
		return "java.util.Map"
	}
	return "java.lang.String"
}
