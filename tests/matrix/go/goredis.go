package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

const patience = 20 * time.Second

func connectGoRedis(database int, replicas bool) redis.UniversalClient {
	switch mode {
	case "cluster":
		return redis.NewClusterClient(&redis.ClusterOptions{Addrs: addresses, ReadOnly: replicas, ReadTimeout: patience})
	case "sentinel":
		return redis.NewFailoverClient(&redis.FailoverOptions{
			MasterName: master, SentinelAddrs: addresses, Password: password, DB: database, ReplicaOnly: replicas,
			ReadTimeout: patience,
		})
	}
	return redis.NewClient(&redis.Options{Addr: addresses[0], Password: password, DB: database, ReadTimeout: patience})
}

func withGoRedis() requests {
	db, reader := connectGoRedis(0, false), connectGoRedis(0, true)
	atPrimaries := func(do func(client redis.UniversalClient) error) error {
		cluster, isCluster := db.(*redis.ClusterClient)
		if !isCluster {
			return do(db)
		}
		var turn sync.Mutex
		return cluster.ForEachMaster(ctx, func(_ context.Context, client *redis.Client) error {
			turn.Lock()
			defer turn.Unlock()
			return do(client)
		})
	}
	subscribe := func(client redis.UniversalClient, channel string) error {
		listener := client.Subscribe(ctx, channel)
		_, err := listener.Receive(ctx)
		go func() {
			for message := range listener.Channel() {
				fmt.Println(">", message.Payload)
			}
		}()
		return err
	}
	return requests{
		"version": func([]string) (any, error) { return redis.Version(), nil },
		"set":     func(w []string) (any, error) { return db.Set(ctx, w[0], w[1], 0).Result() },
		"get":     func(w []string) (any, error) { return db.Get(ctx, w[0]).Result() },
		"mget":    func(w []string) (any, error) { return db.MGet(ctx, w...).Result() },
		"transaction": func(w []string) (any, error) {
			both := db.TxPipeline()
			both.Set(ctx, w[0], w[2], 0)
			both.Set(ctx, w[1], w[2], 0)
			return both.Exec(ctx)
		},
		"script":   func(w []string) (any, error) { return redis.NewScript(script).Run(ctx, db, w).Result() },
		"database": func(w []string) (any, error) { return connectGoRedis(1, false).Set(ctx, w[0], w[1], 0).Result() },
		"keys": func(w []string) (any, error) {
			var keys []string
			err := atPrimaries(func(client redis.UniversalClient) error {
				scan := client.Scan(ctx, 0, w[0], 0).Iterator()
				for scan.Next(ctx) {
					keys = append(keys, scan.Val())
				}
				return scan.Err()
			})
			return keys, err
		},
		"subscribe": func(w []string) (any, error) { return nil, subscribe(db, w[0]) },
		"publish":   func(w []string) (any, error) { return db.Publish(ctx, w[0], w[1]).Result() },
		"events": func(w []string) (any, error) {
			return nil, atPrimaries(func(client redis.UniversalClient) error { return subscribe(client, w[0]) })
		},
		"replica": func(w []string) (any, error) { return reader.Get(ctx, w[0]).Result() },
	}
}
