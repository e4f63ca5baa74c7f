// The test program of the Go client. See program.py.
package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"clients/stint"
)

var (
	ids       *stint.IDs
	client    *stint.Client
	patience  time.Duration
	config    stint.Config
	lastError error
	authority string
	onDemand  bool
	started   []chan string
	held      []any
)

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		answer, err := run(strings.Fields(lines.Text()))
		if err != nil {
			lastError = err
		}
		var refused *stint.RefusedError
		var unavailable *stint.UnavailableError
		switch {
		case errors.As(err, &refused):
			answer = fmt.Sprint("refused ", refused.Status, " ", refused.Type)
		case errors.As(err, &unavailable):
			answer = "unavailable"
		case errors.Is(err, stint.ErrClosed):
			answer = "closed"
		case errors.Is(err, stint.ErrInvalidConfig):
			answer = "invalid " + err.Error()
		}
		fmt.Println(answer)
	}
}

func run(line []string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	switch line[0] {
	case "open":
		patience = seconds(line[6])
		servers := strings.Split(line[1], ",")
		for i, server := range servers {
			servers[i], _ = url.PathUnescape(server)
		}
		key, _ := url.PathUnescape(strings.TrimPrefix(line[2], "-"))
		config = stint.Config{
			Servers:   servers,
			Key:       key,
			Namespace: strings.TrimPrefix(line[3], "-"),
			Reserve:   seconds(line[4]) + 1, // 0 would mean the default.
			Timeout:   seconds(line[5]),
		}
		ids, client = stint.New(config), stint.NewClient(config)
		if onDemand {
			ids, _ = stint.NewOnDemand(config, authority)
			client, _ = stint.NewClientOnDemand(config, authority)
		} else if authority != "" {
			ids, _ = stint.NewWithCA(config, authority)
			client, _ = stint.NewClientWithCA(config, authority)
		}
		authority, onDemand = "", false
	case "check":
		_, err := stint.NewOnDemand(config, "")
		return "ok", err
	case "wrap":
		http.DefaultTransport = struct{ http.RoundTripper }{http.DefaultTransport}
	case "demand":
		onDemand = true
	case "trust":
		authority, _ = url.PathUnescape(line[1])
	case "start":
		for _, namespace := range strings.Split(line[1], ",") {
			start(namespace)
		}
	case "abandon":
		count, _ := strconv.Atoi(line[2])
		abandon(ctx, line[1], count)
	case "join":
		return join(), nil
	case "each":
		return each(ctx, strings.Split(line[1], ","))
	case "next":
		count, _ := strconv.Atoi(line[1])
		return next(ctx, count)
	case "burst", "sleeps":
		count, _ := strconv.Atoi(line[1])
		results, sleeps := burst(ctx, count)
		return map[string]string{"burst": strings.Join(results, " "), "sleeps": fmt.Sprint(sleeps)}[line[0]], nil
	case "runs":
		count, _ := strconv.Atoi(line[1])
		return runs(ctx, count)
	case "repeat":
		count, _ := strconv.Atoi(line[2])
		return "ok", repeat(ctx, line[1] == "id", count)
	case "threads":
		threads, _ := strconv.Atoi(line[2])
		count, _ := strconv.Atoi(line[3])
		return inThreads(ctx, line[1], threads, count), nil
	case "status":
		status := ids.Status()
		if len(line) > 1 {
			status = client.Status(line[1])
		}
		return strings.Join(strings.Fields(strings.TrimSuffix(fmt.Sprint(status.Left, " ", status.Failure), "<nil>")), " "), nil
	case "text":
		if len(line) > 2 {
			return client.Text(ctx, line[2], line[1])
		}
		return ids.Text(ctx, line[1])
	case "tasks":
		return fmt.Sprint(runtime.NumGoroutine()), nil
	case "hold":
		held = append(held, ids, client)
	case "collect":
		runtime.GC()
	case "why":
		asJSON, err := json.Marshal([]any{lastError, ids, client, config, &config})
		text := fmt.Sprintf("%v %#v %+v %#v %+v %#v %s", lastError, lastError, ids, ids, config, config, asJSON)
		return strings.Join(strings.Fields(text), " "), err
	case "close":
		ids.Close()
		client.Close()
	}
	return "ok", nil
}

func start(namespace string) {
	result := make(chan string, 1)
	started = append(started, result)
	go func() {
		id, err := run([]string{"each", namespace})
		if err != nil {
			id = "failed"
		}
		result <- id
	}()
}

// abandon cancels its calls without a deadline, which the client would see coming.
func abandon(ctx context.Context, namespace string, count int) {
	ctx, cancel := context.WithCancel(ctx)
	time.AfterFunc(50*time.Millisecond, cancel)
	var calls sync.WaitGroup
	for range count {
		calls.Go(func() { _, _ = client.Next(ctx, namespace) })
	}
	calls.Wait()
}

func join() string {
	var results []string
	for _, result := range started {
		results = append(results, <-result)
	}
	started = nil
	return strings.Join(results, " ")
}

// counting is a context that counts how often a call waits for it.
type counting struct {
	context.Context
	sleeps atomic.Int64
}

func (c *counting) Done() <-chan struct{} {
	c.sleeps.Add(1)
	return c.Context.Done()
}

func burst(ctx context.Context, count int) ([]string, int64) {
	counted := &counting{Context: ctx}
	results := make([]string, count)
	var drawing sync.WaitGroup
	drawing.Add(count)
	for i := range results {
		go func(i int) {
			defer drawing.Done()
			results[i] = "failed"
			if id, err := ids.Next(counted); err == nil {
				results[i] = fmt.Sprint(id)
			}
		}(i)
	}
	drawing.Wait()
	return results, counted.sleeps.Load()
}

func seconds(text string) time.Duration {
	if text == "Infinity" {
		return math.MaxInt64 - 1
	}
	number, _ := strconv.ParseFloat(text, 64)
	return time.Duration(number * float64(time.Second))
}

// Go's library has no UUIDs. Packages such as github.com/google/uuid read 16 random bytes, and set six bits.
func repeat(ctx context.Context, isID bool, count int) (err error) {
	var uuid [16]byte
	for n := 0; n < count && err == nil; n++ {
		if isID {
			_, err = ids.Next(ctx)
		} else {
			_, err = rand.Read(uuid[:])
		}
	}
	return err
}

func inThreads(ctx context.Context, what string, threads, count int) string {
	var counter atomic.Int64
	take := map[string]func() (int64, error){
		"id":     func() (int64, error) { return ids.Next(ctx) },
		"each":   func() (int64, error) { return client.Next(ctx, config.Namespace) },
		"atomic": func() (int64, error) { return counter.Add(1), nil },
	}[what]
	failures := make(chan error)
	for i := 0; i < threads; i++ {
		go func() {
			var err error
			for n := 0; n < count && err == nil; n++ {
				_, err = take()
			}
			failures <- err
		}()
	}
	answer := "ok"
	for i := 0; i < threads; i++ {
		if <-failures != nil {
			answer = "failed"
		}
	}
	return answer
}

func each(ctx context.Context, namespaces []string) (string, error) {
	var drawn []any
	for _, namespace := range namespaces {
		id, err := client.Next(ctx, namespace)
		if err != nil {
			return "", err
		}
		drawn = append(drawn, id)
	}
	return fmt.Sprint(drawn...), nil
}

func runs(ctx context.Context, count int) (string, error) {
	last, err := ids.Next(ctx)
	var text strings.Builder
	fmt.Fprint(&text, last)
	for n := 1; n < count && err == nil; n++ {
		previous := last
		if last, err = ids.Next(ctx); last != previous+1 {
			fmt.Fprint(&text, "-", previous, " ", last)
		}
	}
	return fmt.Sprint(text.String(), "-", last), err
}

func next(ctx context.Context, count int) (string, error) {
	var parts [4]strings.Builder
	var failures [4]error
	var drawing sync.WaitGroup
	for i := range parts {
		drawing.Add(1)
		go func(i int) {
			defer drawing.Done()
			for n := 0; n < count/4 && failures[i] == nil; n++ {
				var id int64
				id, failures[i] = ids.Next(ctx)
				fmt.Fprint(&parts[i], id, " ")
			}
		}(i)
	}
	drawing.Wait()
	all := ""
	for i := range parts {
		if failures[i] != nil {
			return "", failures[i]
		}
		all += parts[i].String()
	}
	return strings.TrimSpace(all), nil
}
