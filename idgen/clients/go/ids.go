// Package stint issues unique IDs from a namespace of Stint. The client reserves ranges of IDs and counts through them.
//
//	orders := stint.New(stint.Config{
//		Servers:   []string{"http://node-1:8080", "http://node-2:8080"},
//		Key:       key,
//		Namespace: "orders",
//	})
//	id, err := orders.Next(ctx)          // 4711
//	text, err := orders.Text(ctx, "ord") // "ord_00000000004k8"
//
// Require this module, or copy this file into a directory `stint` of yours. It needs Go 1.26 or later, and no other
// modules.
package stint

import (
	"bytes"
	"cmp"
	"container/list"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"weak"
)

const version = "0.1.26"

const (
	digits = "0123456789abcdefghjkmnpqrstvwxyz" // Crockford's Base32: no i, l, o and u
	// One address may lead to several nodes, of which only some refuse. So a refusal is final after this many answers.
	finalRefusals = 16
	// The most IDs in one request. This limits the gap that a process leaves, and is the most for Snowflake IDs.
	maxCount = 100_000
	// A busy client holds more: up to a tenth of what it has issued in about ten minutes. These times are in seconds.
	longAverage, earnedFor, shortAverage = 600, 60, 10
	// Enough for maxCount IDs, even if each has its own range.
	maxAnswerBytes = 8 << 20
	foreignAnswer  = "the answer isn't Stint's: check the address and the proxy"
	misdirected    = "the answer is for another namespace: check the proxy"
	missingKey     = "the API key is missing or empty"
	invalidKey     = "the API key contains a line break or another character that isn't printable ASCII"
	// The most requests of a client at once. With hundreds, a busy machine reads answers too late, and loses numbers.
	slots = 16
	// Of these, for namespaces that have received ranges. A node may have their IDs while all other requests hang.
	reservedSlots = 4
	// The longest pause after a failure, unless the server asks for more.
	longestPause = time.Second
	// How long a connection is reused. Some proxies close theirs after 5 seconds.
	maxIdle = 4 * time.Second
	// With 120 characters each, they fit into a header of 4 KiB.
	maxTokens = 32
	// So many sets of tokens are kept, even if no client uses them.
	maxRecent = 64
)

var validToken = regexp.MustCompile(`^[A-Za-z0-9_-]{1,120}$`)

// One address, without a password or a query.
var validServer = regexp.MustCompile(`^(?i)https?://[^\s,@?#]+$`)

// A smaller request may succeed after these refusals. A paused namespace still issues what a node has reserved.
var tooFewLeft = map[string]bool{
	"ids-exhausted": true, "namespace-paused": true, "period-full": true, "quota-reached": true,
}

// ErrClosed means that Close was called.
var ErrClosed = errors.New("stint: the client is closed")

// ErrInvalidConfig means that an address or an option is invalid. Test for it with errors.Is.
var ErrInvalidConfig = errors.New("stint: invalid Config")

// RefusedError means that Stint refused to issue IDs, and will refuse again until somebody fixes the cause.
type RefusedError struct {
	Status int    // the HTTP status
	Type   string // the cause, such as "quota-reached" or "unauthorized"
	Detail string // what to do, for people
}

func (e *RefusedError) Error() string {
	return fmt.Sprintf("stint: %d %s: %s", e.Status, e.Type, e.Detail)
}

// UnavailableError means that no reserved IDs were left, and that no server issued new ones before the context ended.
// Try again later.
type UnavailableError struct {
	Err  error // why the context ended
	Last error // why the last request to each server failed
}

func (e *UnavailableError) Error() string {
	return fmt.Sprintf("stint: no IDs: %v; last error: %v", e.Err, e.Last)
}

// Unwrap returns context.DeadlineExceeded or context.Canceled.
func (e *UnavailableError) Unwrap() error { return e.Err }

// Status says how a namespace's reserve is doing.
type Status struct {
	Left    int   // the reserved IDs
	Failure error // each server's last error since IDs last arrived, without the key; nil if there is none
}

// Config has the settings of a client. The first three fields are required.
type Config struct {
	Servers   []string // URLs such as http://node-1:8080
	Key       string   // the API key
	Namespace string
	Reserve   time.Duration // how long the reserved IDs should last at the current rate; by default a minute
	Timeout   time.Duration // how long one request to a server may take; by default 3 seconds
}

// masked returns a Config without the key, and without invalid addresses, which may contain a password.
func (c Config) masked() Config {
	c.Key = "***"
	c.Servers = slices.Clone(c.Servers)
	for i, address := range c.Servers {
		if address = strings.TrimSpace(address); address != "" && !isServer(address) {
			c.Servers[i] = "***"
		}
	}
	return c
}

// MarshalJSON masks the secrets, for loggers such as slog's JSON handler. json.Unmarshal still reads the key.
func (c Config) MarshalJSON() ([]byte, error) {
	type fields Config // without this method
	return json.Marshal(fields(c.masked()))
}

// String masks the secrets, for fmt and log.
func (c Config) String() string {
	type fields Config // without this method
	return fmt.Sprintf("%+v", fields(c.masked()))
}

// GoString is String for the verb %#v.
func (c Config) GoString() string { return "stint.Config" + c.String() }

func (c Config) check() error {
	for i, address := range c.Servers {
		if address = strings.TrimSpace(address); address != "" && !isServer(address) {
			// The error doesn't quote the URL, which may contain a password.
			const form = "a URL such as http://node-1:8080, without a user, a password or a query"
			return fmt.Errorf("%w: server number %d must be %s", ErrInvalidConfig, i+1, form)
		}
	}
	if c.Namespace == "" {
		return fmt.Errorf("%w: the Namespace is missing", ErrInvalidConfig)
	}
	if c.Reserve < 0 {
		return fmt.Errorf("%w: Reserve is negative", ErrInvalidConfig)
	}
	if c.Timeout < 0 {
		return fmt.Errorf("%w: Timeout is negative", ErrInvalidConfig)
	}
	return nil
}

func isServer(address string) bool {
	parsed, err := url.Parse(address)
	if err != nil || parsed.Hostname() == "" {
		return false
	}
	_, err = strconv.ParseUint(cmp.Or(parsed.Port(), "80"), 10, 16)
	return err == nil && validServer.MatchString(address) && strings.Count(address, "://") == 1
}

// IDs issues the IDs of one namespace. All goroutines can share it.
type IDs struct {
	config  Config        // without secrets
	key     func() string // fmt can't print what a function holds
	maxAge  time.Duration // after which reserved IDs are dropped; 0 means never
	cluster *cluster
	routes  []*route           // used only by the goroutine that requests IDs
	closing context.Context    // ends all requests
	cancel  context.CancelFunc // ends this context
	// Whether no IDs are reserved, by choice or because Stint refuses. Used only by the goroutine that requests IDs.
	isOnDemand bool
	hasRanges  bool // whether it has ever received any; the same

	mutex        sync.Mutex
	calls        list.List // each *call that waits, the oldest first
	ranges       []idRange
	maxCount     int
	left         int
	size         int // of the last request
	spare        int // A busy client refills with so many IDs left already.
	isScrambled  bool
	longRate     float64 // IDs a second, as moving averages
	shortRate    float64
	used         int
	usedSince    time.Time
	isRefilling  bool
	refusal      *RefusedError
	refusedUntil time.Time
	failure      error // of all servers, since IDs last arrived
}

// cluster is what all namespaces of a client share: the servers, and the slots for requests.
type cluster struct {
	invalid         error             // what is wrong with the Config, if anything
	slots           chan struct{}     // has an element for each slot in use
	unreservedSlots chan struct{}     // a namespace without ranges first needs one of these
	transport       http.RoundTripper // nil means http.DefaultTransport
	mutex           sync.Mutex        // guards the fields of the servers
	servers         []*server         // in random order
	witness         *witness
}

// witness has the tokens by which Stint notices a rollback. All clients with the same servers share one. It outlives
// them, because a rollback may be proven only by a client that is gone, or by that of another namespace.
type witness struct {
	tokens []string // the oldest first; replaced and never changed, because requests share it
}

var (
	witnessMutex     sync.Mutex // guards the following, and all tokens
	witnessByServers = map[string]weak.Pointer[witness]{}
	recentWitnesses  []*witness // These are kept although no client may use them. The oldest comes first.
)

// server is what all namespaces of a client know about a server.
type server struct {
	url      string
	http     *http.Client    // nil until the server is chosen
	pool     *http.Transport // nil if connections aren't reused
	requests map[bool]int    // in progress, by whether their namespace has received ranges
	// When the newest request began that got IDs, that got any answer, and that got none.
	issued, answered, unanswered time.Time
}

// route is what one namespace knows about a server.
type route struct {
	*server
	due      time.Time // when to ask it again
	failure  error     // the last one, since the last refill
	refusals int       // in a row, since the last refill
}

// call waits for an ID. If IDs can't be reserved, a request that began after it brings one.
type call struct {
	place *list.Element
	id    int64
	hasID bool
	woken chan struct{} // has room for one signal
	// A number that is requested later would probably arrive after the call has given up, and be lost.
	sendBy time.Time // zero without a deadline
}

type idRange struct {
	Start, End, Step uint64
	received         time.Time
}

// rateLimited doesn't end a row of refusals: Stint may answer 429 to a key that it has often refused.
type rateLimited struct{ error }

// silence means that a request got no complete answer.
type silence struct{ error }

func (s silence) Unwrap() error { return s.error }

var errNoAnswer = errors.New("no answer for this call yet")

// New creates a client. It panics if there are no servers. If the Config is invalid in another way, Next fails at once
// with ErrInvalidConfig.
func New(config Config) *IDs {
	if len(config.Servers) == 0 {
		panic("stint: Config.Servers is empty")
	}
	shared := &cluster{slots: make(chan struct{}, slots), unreservedSlots: make(chan struct{}, slots-reservedSlots)}
	shared.invalid = config.check()
	// Splitting an unset variable gives an empty address. A service that needs no IDs yet can start with that.
	areAllEmpty := strings.TrimSpace(strings.Join(config.Servers, "")) == ""
	for _, i := range rand.Perm(len(config.Servers)) {
		if !areAllEmpty && strings.TrimSpace(config.Servers[i]) == "" {
			continue
		}
		endpoint := strings.TrimRight(strings.TrimSpace(config.Servers[i]), "/") + "/api/v1/ids"
		shared.servers = append(shared.servers, &server{url: endpoint, requests: map[bool]int{}})
	}
	shared.witness = witnessOf(shared.servers)
	return newIDs(config, shared)
}

func newIDs(config Config, shared *cluster) *IDs {
	config.Reserve = cmp.Or(config.Reserve, time.Minute)
	config.Timeout = cmp.Or(config.Timeout, 3*time.Second)
	var maxAge time.Duration
	if config.Namespace == "snowflake" { // These IDs contain the time of their reservation.
		maxAge = max(2*config.Reserve, time.Second)
	}
	key := strings.Trim(config.Key, " \t\r\n") // Keys from files end with a line break.
	config = config.masked()
	ids := &IDs{config: config, maxAge: maxAge, size: 10, usedSince: time.Now()}
	ids.key, ids.failure, ids.maxCount = func() string { return key }, errNoAnswer, maxCount
	// Only the calls fail, because builds and tests may start a service without its secrets.
	if problem := keyProblem(key); problem != "" {
		ids.refusal = &RefusedError{http.StatusUnauthorized, "unauthorized", problem}
		ids.refusedUntil = time.Now().Add(100 * 365 * 24 * time.Hour)
	}
	ids.cluster = shared
	ids.closing, ids.cancel = context.WithCancel(context.Background())
	for _, each := range shared.servers {
		ids.routes = append(ids.routes, &route{server: each})
	}
	return ids
}

func keyProblem(key string) string {
	switch {
	case key == "":
		return missingKey
	case strings.ContainsFunc(key, func(r rune) bool { return r < ' ' || r > '~' }):
		return invalidKey
	}
	return ""
}

// NewWithCA is like New, but the client trusts the certificate authorities in a PEM file, instead of the system's.
func NewWithCA(config Config, caFile string) (*IDs, error) {
	if err := config.check(); err != nil {
		return nil, err
	}
	certificates, err := os.ReadFile(caFile)
	if err != nil {
		return nil, fmt.Errorf("stint: can't read the certificate authority %s: %w", caFile, err)
	}
	authorities := x509.NewCertPool()
	if !authorities.AppendCertsFromPEM(certificates) {
		return nil, fmt.Errorf("stint: the certificate authority %s isn't a PEM file with certificates", caFile)
	}
	ids := New(config)
	ids.cluster.transport = &http.Transport{
		Proxy:           http.ProxyFromEnvironment,
		TLSClientConfig: &tls.Config{RootCAs: authorities},
		// Opening a connection may outlast the request that needed it.
		DialContext:         (&net.Dialer{Timeout: ids.config.Timeout}).DialContext,
		TLSHandshakeTimeout: ids.config.Timeout,
	}
	return ids, nil
}

// NewOnDemand is like New, but the client reserves nothing: each call waits for a request, as it always does in
// an ordered namespace. caFile is as for NewWithCA, or empty to trust the system's authorities.
func NewOnDemand(config Config, caFile string) (ids *IDs, err error) {
	if err := config.check(); err != nil {
		return nil, err
	}
	if caFile == "" {
		ids = New(config)
	} else if ids, err = NewWithCA(config, caFile); err != nil {
		return nil, err
	}
	ids.isOnDemand = true
	return ids, nil
}

// Client issues the IDs of any number of namespaces, such as one for each tenant. All goroutines can share it.
type Client struct {
	template *IDs     // has the settings, and issues nothing
	byName   sync.Map // the *IDs of each namespace
}

// NewClient is like New, for any number of namespaces. It ignores Config.Namespace.
func NewClient(config Config) *Client { return &Client{template: New(config.forTemplate())} }

func (c Config) forTemplate() Config {
	c.Namespace = "template"
	return c
}

// NewClientWithCA is like NewWithCA, for any number of namespaces.
func NewClientWithCA(config Config, caFile string) (*Client, error) {
	template, err := NewWithCA(config.forTemplate(), caFile)
	if err != nil {
		return nil, err
	}
	return &Client{template: template}, nil
}

// NewClientOnDemand is like NewOnDemand, for any number of namespaces.
func NewClientOnDemand(config Config, caFile string) (*Client, error) {
	template, err := NewOnDemand(config.forTemplate(), caFile)
	if err != nil {
		return nil, err
	}
	return &Client{template: template}, nil
}

// Next is like IDs.Next for this namespace.
func (c *Client) Next(ctx context.Context, namespace string) (int64, error) {
	return c.ids(namespace).Next(ctx)
}

// Text is like IDs.Text for this namespace.
func (c *Client) Text(ctx context.Context, namespace, prefix string) (string, error) {
	return c.ids(namespace).Text(ctx, prefix)
}

// Status is like IDs.Status for this namespace.
func (c *Client) Status(namespace string) Status {
	if ids, isKnown := c.byName.Load(namespace); isKnown {
		return ids.(*IDs).Status()
	}
	return c.template.Status()
}

func (c *Client) ids(namespace string) *IDs {
	ids, isKnown := c.byName.Load(namespace)
	if !isKnown {
		config := c.template.config
		config.Key, config.Namespace = c.template.key(), namespace
		created := newIDs(config, c.template.cluster)
		created.isOnDemand = c.template.isOnDemand
		ids, _ = c.byName.LoadOrStore(namespace, created)
	}
	if c.template.closing.Err() != nil {
		return c.template
	}
	return ids.(*IDs)
}

// Close drops the reserved IDs, ends all waiting calls and requests, and closes the connections.
func (c *Client) Close() {
	c.template.Close()
	c.byName.Range(func(_, ids any) bool {
		ids.(*IDs).Close()
		return true
	})
}

// Next returns an ID that nobody else gets. If no reserved IDs are left, it waits for new ones until the context ends.
// Errors are a *RefusedError, an *UnavailableError, ErrClosed or ErrInvalidConfig.
func (ids *IDs) Next(ctx context.Context) (int64, error) {
	ids.mutex.Lock()
	defer ids.mutex.Unlock()
	if ids.hasIDs() {
		return ids.take(), nil
	}
	return ids.wait(ctx)
}

// wait is Next for a call that has found no IDs. It holds the mutex, except while it waits.
func (ids *IDs) wait(ctx context.Context) (int64, error) {
	if ids.cluster.invalid != nil {
		return 0, ids.cluster.invalid
	}
	waiting := &call{woken: make(chan struct{}, 1)}
	if deadline, hasDeadline := ctx.Deadline(); hasDeadline {
		waiting.sendBy = deadline.Add(-time.Until(deadline) / 10)
	}
	waiting.place = ids.calls.PushBack(waiting)
	defer ids.calls.Remove(waiting.place)
	for !waiting.hasID {
		switch {
		case ids.closing.Err() != nil:
			return 0, ErrClosed
		case time.Now().Before(ids.refusedUntil):
			return 0, ids.refusal
		case ctx.Err() != nil:
			return 0, &UnavailableError{ctx.Err(), ids.failure}
		}
		ids.refill()
		ids.mutex.Unlock()
		select {
		case <-waiting.woken:
		case <-ctx.Done():
		}
		ids.mutex.Lock()
	}
	return waiting.id, nil
}

// take returns the first of the reserved IDs.
func (ids *IDs) take() int64 {
	isAging := ids.maxAge > 0 && time.Since(ids.ranges[len(ids.ranges)-1].received) > ids.maxAge/2
	current := &ids.ranges[0]
	id := current.Start
	current.Start += current.Step
	if current.Start == current.End {
		ids.ranges = ids.ranges[1:]
	}
	ids.left--
	ids.used++
	if !ids.isRefilling && (ids.left <= ids.size/2 || ids.left <= ids.spare || isAging) {
		ids.refill()
	}
	return int64(id)
}

// hasIDs drops the IDs that have expired, and returns whether any are left.
func (ids *IDs) hasIDs() bool {
	for ids.maxAge > 0 && len(ids.ranges) > 0 && time.Since(ids.ranges[0].received) >= ids.maxAge {
		ids.left -= int((ids.ranges[0].End - ids.ranges[0].Start) / ids.ranges[0].Step)
		ids.ranges = ids.ranges[1:]
	}
	return len(ids.ranges) > 0
}

// Text returns a new ID as text. These texts sort like the IDs, also in columns that ignore case.
func (ids *IDs) Text(ctx context.Context, prefix string) (string, error) {
	id, err := ids.Next(ctx)
	if err != nil {
		return "", err
	}
	var text [13]byte
	for i := range text {
		text[i] = digits[id>>(60-5*i)&31]
	}
	return prefix + "_" + string(text[:]), nil
}

// Status says how many IDs are left, and why a refill fails. It neither waits nor sends a request.
func (ids *IDs) Status() (status Status) {
	ids.mutex.Lock()
	defer ids.mutex.Unlock()
	if ids.hasIDs() {
		status.Left = ids.left
	}
	if ids.cluster.invalid != nil {
		status.Failure = ids.cluster.invalid
	} else if ids.failure != errNoAnswer {
		status.Failure = ids.failure
	} else if ids.refusal != nil {
		status.Failure = ids.refusal
	}
	return status
}

// Close drops the reserved IDs, ends all waiting calls and requests, and closes the connections.
func (ids *IDs) Close() {
	ids.cancel()
	for _, each := range ids.cluster.servers {
		ids.cluster.disconnect(each)
	}
	ids.mutex.Lock()
	defer ids.mutex.Unlock()
	ids.ranges = nil
	ids.wakeAll()
}

func (ids *IDs) wakeAll() {
	for place := ids.calls.Front(); place != nil; place = place.Next() {
		place.Value.(*call).wake()
	}
}

// serve ends the wait of one call. The others stay asleep, because there may be thousands.
func (ids *IDs) serve(served *call, id int64) {
	served.id, served.hasID = id, true
	ids.calls.Remove(served.place)
	served.wake()
}

func (c *call) wake() {
	select {
	case c.woken <- struct{}{}:
	default: // It already has a signal.
	}
}

// refill requests more IDs in the background, unless a request is in progress or was just refused.
func (ids *IDs) refill() {
	now := time.Now()
	if ids.isRefilling || now.Before(ids.refusedUntil) {
		return
	}
	// At most ten times as many as before, so that a short burst doesn't reserve IDs for hours.
	enough := float64(ids.used) / max(now.Sub(ids.usedSince).Seconds(), 0.001) * ids.config.Reserve.Seconds()
	if ids.spare = ids.earn(now) - maxCount; ids.spare > 0 {
		enough = maxCount
	}
	if ids.maxAge == 0 && ids.left > ids.size/2 && ids.left > ids.spare { // The rate has fallen.
		return
	}
	count := min(max(enough, 100), float64(ids.maxCount), float64(10*ids.size))
	ids.isRefilling = true
	needed := (finalRefusals + len(ids.routes) - 1) / len(ids.routes)
	if ids.refusal != nil {
		needed = 1 // Confirming a refusal takes fewer.
	}
	go ids.request(int(count), needed)
}

// earn adds the used IDs to the rates. It returns how many IDs this client may hold, if that is more than usual.
func (ids *IDs) earn(now time.Time) int {
	elapsed := max(now.Sub(ids.usedSince).Seconds(), 0.001)
	rate := float64(ids.used) / elapsed
	ids.used, ids.usedSince = 0, now
	ids.longRate += (ids.longRate - rate) * math.Expm1(-elapsed/longAverage)
	ids.shortRate += (ids.shortRate - rate) * math.Expm1(-elapsed/shortAverage)
	if ids.isScrambled || ids.maxAge > 0 {
		return 0
	}
	// The last limit is for machines whose int has 32 bits.
	return int(min(ids.longRate*earnedFor, ids.shortRate*ids.config.Reserve.Seconds(), math.MaxInt/2))
}

// request asks the servers until one issues IDs, or each has refused as often as needed.
func (ids *IDs) request(count, needed int) {
	pause := 20 * time.Millisecond
	for _, each := range ids.routes {
		each.reset()
	}
	held := slot{cluster: ids.cluster, hasRanges: ids.hasRanges}
	defer held.release()
	isPauseLong := false
	for held.wait(ids.closing, ids.routes) {
		began := time.Now()
		calls, asked, hasCalls := ids.demand(count)
		// Without this, each tenant that was called during an outage would keep a goroutine. A namespace that has had
		// ranges goes on, so that its reserve is full again after the outage.
		mayRest := !ids.hasRanges && ids.cluster.isOutage(ids.routes, isPauseLong)
		if !hasCalls && (ids.isOnDemand || mayRest) {
			ids.finish(count, nil, nil, nil)
			return
		}
		if asked == 0 { // They are about to, but new ones may come.
			for _, each := range ids.routes {
				each.due = later(each.due, began.Add(20*time.Millisecond))
			}
			continue
		}
		next := ids.cluster.choose(ids.routes, ids.hasRanges)
		if next == nil {
			continue
		}
		ranges, retryAfter, err := ids.post(next.server, asked, ids.cluster.witness.current())
		ids.cluster.record(next.server, ids.hasRanges, began, err)
		refused, isRefused := err.(*RefusedError)
		isConflict := isRefused && refused.Status == http.StatusConflict
		if isConflict && refused.Type == "ids-not-reservable" && !ids.isOnDemand {
			ids.isOnDemand = true
			continue
		}
		if isConflict && tooFewLeft[refused.Type] && asked > 1 {
			count = asked / 2 // Fewer IDs may be left.
			ids.mutex.Lock()
			ids.longRate, ids.spare = 0, 0
			ids.mutex.Unlock()
			continue
		}
		if err == nil {
			ids.finish(count, ranges, calls, nil)
			return
		}
		ids.cluster.disconnect(next.server) // A load balancer can then choose another node.
		next.due = time.Now()
		if ids.noteFailure(next, err, isRefused) >= needed {
			ids.finish(count, nil, nil, refused)
			return
		}
		if isRefused && next.refusals <= needed {
			continue
		}
		if retryAfter < pause {
			retryAfter = pause/2 + rand.N(pause/2)
		}
		next.due = time.Now().Add(retryAfter)
		pause = min(2*pause, longestPause)
		isPauseLong = max(pause, retryAfter) >= longestPause
	}
}

// demand returns how many of count IDs to request. If they can't be reserved, it also returns the call for each.
func (ids *IDs) demand(count int) (calls []*call, asked int, hasCalls bool) {
	ids.mutex.Lock()
	defer ids.mutex.Unlock()
	if !ids.isOnDemand {
		return nil, count, ids.calls.Len() > 0
	}
	now := time.Now()
	for place := ids.calls.Front(); place != nil && len(calls) < count; place = place.Next() {
		if waiting := place.Value.(*call); waiting.sendBy.IsZero() || now.Before(waiting.sendBy) {
			calls = append(calls, waiting)
		}
	}
	return calls, len(calls), ids.calls.Len() > 0
}

// noteFailure returns how often in a row every server has refused.
func (ids *IDs) noteFailure(failed *route, err error, isRefused bool) int {
	if isRefused {
		failed.refusals++
		err = fmt.Errorf("%s: %v", failed.url, err) // It isn't final, so errors.As must not find it.
	} else if _, isLimited := err.(rateLimited); !isLimited {
		failed.refusals = 0
	}
	failed.failure = err
	fewest, all := failed.refusals, err
	for _, other := range ids.routes {
		fewest = min(fewest, other.refusals)
		if other != failed && other.failure != nil {
			all = fmt.Errorf("%w; %v", all, other.failure)
		}
	}
	ids.mutex.Lock()
	defer ids.mutex.Unlock()
	ids.failure = all
	return fewest
}

// finish gives the IDs to the calls for which they were requested, or reserves them if there are none. If calls
// still wait afterwards, it starts the next refill.
func (ids *IDs) finish(count int, ranges []idRange, calls []*call, refused *RefusedError) {
	ids.mutex.Lock()
	defer ids.mutex.Unlock()
	if len(ranges) > 0 { // Otherwise, a call that is just giving up still needs the failure.
		ids.failure = errNoAnswer
	}
	for _, served := range calls {
		ids.serve(served, int64(ranges[0].Start))
		ranges = ranges[1:]
	}
	highest, isScrambled := uint64(0), false
	for _, received := range ranges {
		if received.Start < highest {
			isScrambled = true // Other IDs rise.
		} else {
			highest = received.Start
		}
	}
	if isScrambled { // Their digits say how few there are, so take at most about a thousandth.
		ids.maxCount = int(min(max(highest/1_000, 100), maxCount))
		ids.isScrambled = true
	}
	if ids.closing.Err() == nil {
		ids.ranges = append(ids.ranges, ranges...)
	}
	for _, received := range ranges {
		ids.left += int((received.End - received.Start) / received.Step)
	}
	ids.hasRanges = ids.hasRanges || len(ranges) > 0
	ids.refusal = refused
	if refused != nil {
		ids.refusedUntil = time.Now().Add(time.Second)
	}
	ids.size, ids.isRefilling = count, false
	for ids.calls.Len() > 0 && ids.hasIDs() {
		ids.serve(ids.calls.Front().Value.(*call), ids.take())
	}
	if refused != nil {
		ids.wakeAll()
	} else if ids.calls.Len() > 0 && ids.closing.Err() == nil {
		ids.refill()
	}
}

// post requests IDs from one server. After an error, don't ask it again before the returned time has passed.
func (ids *IDs) post(to *server, count int, tokens []string) ([]idRange, time.Duration, error) {
	ctx, cancel := context.WithTimeout(ids.closing, ids.config.Timeout)
	defer cancel()
	form, read := "ranges", rangesOf
	if ids.isOnDemand {
		form, read = "string", singlesOf
	}
	body, err := json.Marshal(map[string]any{"namespace": ids.config.Namespace, "count": count, "as": form})
	if err != nil {
		return nil, 0, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, to.url, bytes.NewReader(body))
	if err != nil {
		return nil, 0, err
	}
	request.Close = to.pool == nil
	request.Header.Set("Authorization", "Bearer "+ids.key())
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("User-Agent", "stint-ids-go/"+version)
	if len(tokens) > 0 {
		request.Header.Set("Stint-Witness", strings.Join(tokens, ","))
	}
	response, err := to.http.Do(request)
	var text []byte
	if err == nil {
		defer response.Body.Close()
		text, err = io.ReadAll(io.LimitReader(response.Body, maxAnswerBytes+1))
	}
	if err != nil {
		if masked := ids.withoutKey(err.Error()); masked != err.Error() {
			err = errors.New(masked) // It quotes an answer that isn't HTTP.
		}
		return nil, 0, silence{err}
	}
	if len(text) > maxAnswerBytes {
		return nil, 0, fmt.Errorf("%s: the answer is larger than 8 MiB", to.url)
	}
	status := response.StatusCode
	if len(tokens) > 0 && (status == 400 || status == 431) { // A proxy may refuse the header.
		ids.cluster.disconnect(to)
		return ids.post(to, count, nil)
	}
	var answer issuedIDs
	if status == http.StatusOK && json.Unmarshal(text, &answer) == nil {
		if answer.Namespace != nil && *answer.Namespace != ids.config.Namespace {
			return nil, 0, fmt.Errorf("%s: %s", to.url, misdirected)
		}
		if ranges := read(answer, count); len(ranges) > 0 {
			ids.cluster.witness.renew(tokens, tokensOf(response.Header))
			return ranges, 0, nil
		}
	}
	refused := ids.problem(status, text)
	if status < 300 || status >= 500 || status == 408 || status == 425 || status == 429 {
		seconds, _ := strconv.Atoi(response.Header.Get("Retry-After"))
		// Maintenance pages often say an hour, but end earlier.
		retryAfter := time.Duration(min(seconds, 60)) * time.Second
		err = fmt.Errorf("%s: %v", to.url, refused)
		if status == http.StatusTooManyRequests {
			err = rateLimited{err}
		}
		return nil, retryAfter, err
	}
	return nil, 0, refused
}

// problem describes an answer without IDs. Other servers' pages aren't quoted, because they may show the key.
func (ids *IDs) problem(status int, text []byte) *RefusedError {
	var answer struct{ Type, Detail string }
	if json.Unmarshal(text, &answer) != nil || status < 300 || answer.Type == "" {
		return &RefusedError{status, "", foreignAnswer}
	}
	return &RefusedError{status, answer.Type[strings.LastIndex(answer.Type, "/")+1:], ids.withoutKey(answer.Detail)}
}

func (ids *IDs) withoutKey(text string) string {
	return strings.ReplaceAll(text, ids.key(), "***")
}

// slot is a refill's permission to send requests.
type slot struct {
	cluster   *cluster
	hasRanges bool // whether the namespace may use a reserved slot
	uses      int  // the attempts since it was acquired; 0 if it isn't held
}

// wait waits until a server is due, but at most a second, and for the slot. It returns false if the client is closed.
func (s *slot) wait(closing context.Context, routes []*route) bool {
	due := routes[0].due
	for _, other := range routes {
		if other.due.Before(due) {
			due = other.due
		}
	}
	if time.Now().Before(due) {
		s.release()
		select {
		case <-closing.Done():
		case <-time.After(min(time.Until(due), longestPause)):
		}
	}
	if s.uses > len(routes) { // A slot lasts for one round of the servers, so that a failover doesn't queue again.
		s.release()
	}
	if s.uses == 0 {
		if !s.hasRanges {
			s.cluster.unreservedSlots <- struct{}{}
		}
		s.cluster.slots <- struct{}{}
	}
	s.uses++
	return closing.Err() == nil
}

func (s *slot) release() {
	if s.uses > 0 {
		<-s.cluster.slots
		if !s.hasRanges {
			<-s.cluster.unreservedSlots
		}
	}
	s.uses = 0
}

// choose returns the best server that is due for a namespace, or nil. For a server, record must follow.
func (c *cluster) choose(routes []*route, hasRanges bool) *route {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	now := time.Now()
	anyAnswers := slices.ContainsFunc(routes, func(each *route) bool { return !each.isSilent() })
	best := routes[0]
	for _, each := range routes {
		// One request of each kind finds out whether a silent server is back. More could fill all slots.
		if anyAnswers && each.isSilent() && each.requests[hasRanges] > 0 {
			each.due = later(each.due, now.Add(100*time.Millisecond))
		}
		if each.isBetterThan(best) {
			best = each
		}
	}
	if best.due.After(now) {
		return nil
	}
	if best.http == nil { // Not in New, because a program may change http.DefaultTransport after that.
		best.createClient(c.transport)
	}
	best.requests[hasRanges]++
	return best
}

// isOutage says whether a refill has asked for long enough, or needn't begin. It can leave silent servers to the
// requests in progress. Otherwise, each of thousands of tenants would queue for timeouts of its own.
func (c *cluster) isOutage(routes []*route, isPauseLong bool) bool {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	untried, hasRequests, areUntriedSilent := 0, false, true
	for _, each := range routes {
		hasRequests = hasRequests || each.allRequests() > 0
		if each.failure == nil {
			untried++
			areUntriedSilent = areUntriedSilent && each.isSilent()
		}
	}
	areLeftToOthers := hasRequests && areUntriedSilent
	if untried == len(routes) {
		return areLeftToOthers
	}
	return isPauseLong && (untried == 0 || areLeftToOthers)
}

func (c *cluster) record(asked *server, hasRanges bool, began time.Time, err error) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	asked.requests[hasRanges]--
	if _, isSilence := err.(silence); isSilence {
		asked.unanswered = later(asked.unanswered, began)
	} else {
		asked.answered = later(asked.answered, began)
	}
	if err == nil {
		asked.issued = later(asked.issued, began)
	}
}

func witnessOf(servers []*server) *witness {
	var urls []string
	for _, each := range servers {
		urls = append(urls, strings.ToLower(each.url))
	}
	slices.Sort(urls)
	name := strings.Join(slices.Compact(urls), ",")
	witnessMutex.Lock()
	defer witnessMutex.Unlock()
	found := witnessByServers[name].Value()
	if found == nil {
		maps.DeleteFunc(witnessByServers, func(_ string, each weak.Pointer[witness]) bool { return each.Value() == nil })
		found = &witness{}
		witnessByServers[name] = weak.Make(found)
	}
	found.keep()
	return found
}

// keep makes this the newest of recentWitnesses. The caller holds witnessMutex.
func (w *witness) keep() {
	recentWitnesses = slices.DeleteFunc(recentWitnesses, func(each *witness) bool { return each == w })
	if len(recentWitnesses) == maxRecent {
		recentWitnesses = slices.Delete(recentWitnesses, 0, 1)
	}
	recentWitnesses = append(recentWitnesses, w)
}

func (w *witness) current() []string {
	witnessMutex.Lock()
	defer witnessMutex.Unlock()
	return w.tokens
}

// renew takes the tokens of an answer, which replaces only those that its server has seen.
func (w *witness) renew(sent, received []string) {
	if len(received) == 0 {
		return
	}
	witnessMutex.Lock()
	defer witnessMutex.Unlock()
	isReplaced := func(token string) bool { return slices.Contains(sent, token) || slices.Contains(received, token) }
	all := append(slices.DeleteFunc(slices.Clone(w.tokens), isReplaced), received...)
	w.tokens = all[max(len(all)-maxTokens, 0):]
	w.keep()
}

// tokensOf returns each valid token of an answer once.
func tokensOf(header http.Header) (tokens []string) {
	seen := map[string]bool{}
	for value := range strings.SplitSeq(strings.Join(header.Values("Stint-Witness"), ","), ",") {
		if token := strings.Trim(value, " \t"); validToken.MatchString(token) && !seen[token] {
			tokens, seen[token] = append(tokens, token), true
		}
	}
	return tokens
}

// disconnect closes the idle connections to a server.
func (c *cluster) disconnect(from *server) {
	c.mutex.Lock()
	pool := from.pool
	c.mutex.Unlock()
	if pool != nil {
		pool.CloseIdleConnections()
	}
}

// createClient gives the server its own pool of connections, if the transport can be copied.
func (s *server) createClient(transport http.RoundTripper) {
	s.http = &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	if transport == nil {
		transport = http.DefaultTransport
	}
	standard, isStandard := transport.(*http.Transport)
	switch {
	case isStandard:
		s.pool = standard.Clone()
	case s.isPlain() && s.hasProxy():
		s.pool = &http.Transport{} // The program's own transport probably wraps one that obeys HTTP_PROXY.
	default:
		return
	}
	if s.isPlain() {
		s.pool.Proxy = nil // A proxy could read the key.
	}
	s.pool.MaxIdleConnsPerHost, s.pool.IdleConnTimeout = slots, maxIdle
	// No HTTP/2: requests would share a connection, so one that fails couldn't close it.
	s.pool.Protocols = new(http.Protocols)
	s.pool.Protocols.SetHTTP1(true)
	s.pool.TLSNextProto = nil
	if s.pool.TLSClientConfig != nil {
		s.pool.TLSClientConfig.NextProtos = nil
	}
	s.http.Transport = s.pool
}

func (s *server) isPlain() bool { return strings.HasPrefix(strings.ToLower(s.url), "http:") }

// hasProxy says whether the environment names a proxy for this server.
func (s *server) hasProxy() bool {
	parsed, err := url.Parse(s.url)
	if err != nil {
		return false
	}
	proxy, _ := http.ProxyFromEnvironment(&http.Request{URL: parsed})
	return proxy != nil
}

// isSilent is false if a later request was answered, because then only one namespace was slow.
func (s *server) isSilent() bool { return s.unanswered.After(s.answered) }

// isBusy is true if the server has half of the slots. It may have just frozen, so the other half goes elsewhere.
func (s *server) isBusy() bool { return s.allRequests() >= slots/2 }

func (s *server) allRequests() int { return s.requests[false] + s.requests[true] }

// reset begins a refill. Failures of earlier ones count only while their pause lasts.
func (r *route) reset() {
	r.failure, r.refusals = nil, 0
	if !r.due.After(time.Now()) {
		r.due = time.Time{}
	}
}

func (r *route) isBetterThan(other *route) bool {
	if !r.due.Equal(other.due) {
		return r.due.Before(other.due)
	}
	if r.isSilent() != other.isSilent() {
		return other.isSilent()
	}
	if r.isBusy() != other.isBusy() {
		return other.isBusy()
	}
	return r.issued.After(other.issued)
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// issuedIDs is the body of a successful answer.
type issuedIDs struct {
	Namespace *string
	Ranges    []struct{ Start, End, Step *uint64 }
	IDs       []string
}

// rangesOf returns the ranges of an answer, or none unless all are valid and have at most count IDs together.
func rangesOf(answer issuedIDs, count int) (ranges []idRange) {
	allowed := uint64(count)
	for _, part := range answer.Ranges {
		step := uint64(1)
		if part.Step != nil {
			step = *part.Step
		}
		if part.Start == nil || part.End == nil {
			return nil
		}
		start, end := *part.Start, *part.End
		if start >= end || step == 0 || (end-start)%step != 0 {
			return nil
		}
		size := (end - start) / step
		if size > allowed || end-step > math.MaxInt64 {
			return nil
		}
		allowed -= size
		ranges = append(ranges, idRange{start, end, step, time.Now()})
	}
	return ranges
}

// singlesOf returns a range for each ID of an answer, or none unless it has count decimal strings.
func singlesOf(answer issuedIDs, count int) (ranges []idRange) {
	if len(answer.IDs) != count {
		return nil
	}
	for _, decimal := range answer.IDs {
		id, err := strconv.ParseUint(decimal, 10, 63)
		if err != nil {
			return nil
		}
		ranges = append(ranges, idRange{Start: id, End: id + 1, Step: 1})
	}
	return ranges
}
