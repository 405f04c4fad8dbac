package main

import (
	"fmt"
	"log"
	"slices"
	"sync"

	"github.com/redis/rueidis"
)

func connectRueidis(database int, replicas bool) (rueidis.Client, error) {
	// Without ForceSingleClient, it is a cluster client of any server that answers CLUSTER.
	option := rueidis.ClientOption{
		InitAddress: slices.Clone(addresses), Password: password, SelectDB: database, ForceSingleClient: mode == "standalone",
	}
	if mode == "sentinel" {
		option.Sentinel.MasterSet = master
	}
	if replicas {
		option.SendToReplicas = func(command rueidis.Completed) bool { return command.IsReadOnly() }
	}
	return rueidis.NewClient(option)
}

// Nodes has the replicas of a cluster as well, and their ROLE does not tell them apart.
func primariesOf(db rueidis.Client) (map[string]rueidis.Client, error) {
	if mode != "cluster" {
		return map[string]rueidis.Client{"": db}, nil
	}
	primaries := map[string]rueidis.Client{}
	ranges, err := db.Do(ctx, db.B().ClusterSlots().Build()).ToAny()
	if err != nil {
		return nil, err
	}
	for _, slots := range ranges.([]any) {
		primary := slots.([]any)[2].([]any)
		address := fmt.Sprint(primary[0], ":", primary[1])
		primaries[address] = db.Nodes()[address]
	}
	return primaries, nil
}

func withRueidis() requests {
	db, err := connectRueidis(0, false)
	if err != nil {
		log.Fatal(err)
	}
	connectReader := sync.OnceValues(func() (rueidis.Client, error) { return connectRueidis(0, true) })
	set := func(key, value string) rueidis.Completed { return db.B().Set().Key(key).Value(value).Build() }
	listen := func(client rueidis.Client, channel string) {
		heard := func(message rueidis.PubSubMessage) { fmt.Println(">", message.Message) }
		log.Print(client.Receive(ctx, client.B().Subscribe().Channel(channel).Build(), heard))
	}
	return requests{
		"version": func([]string) (any, error) { return rueidis.LibVer, nil },
		"set":     func(w []string) (any, error) { return db.Do(ctx, set(w[0], w[1])).ToString() },
		"get":     func(w []string) (any, error) { return db.Do(ctx, db.B().Get().Key(w[0]).Build()).ToString() },
		"mget":    func(w []string) (any, error) { return db.Do(ctx, db.B().Mget().Key(w...).Build()).AsStrSlice() },
		"transaction": func(w []string) (any, error) {
			return db.DoMulti(ctx, db.B().Multi().Build(), set(w[0], w[2]), set(w[1], w[2]), db.B().Exec().Build())[3].AsStrSlice()
		},
		"script": func(w []string) (any, error) { return rueidis.NewLuaScript(script).Exec(ctx, db, w, nil).ToString() },
		"database": func(w []string) (any, error) {
			other, err := connectRueidis(1, false)
			if err != nil {
				return nil, err
			}
			return other.Do(ctx, set(w[0], w[1])).ToString()
		},
		"keys": func(w []string) (any, error) {
			var keys []string
			primaries, err := primariesOf(db)
			for _, node := range primaries {
				scan := rueidis.NewScanner(func(cursor uint64) (rueidis.ScanEntry, error) {
					return node.Do(ctx, node.B().Scan().Cursor(cursor).Match(w[0]).Build()).AsScanEntry()
				})
				if keys = slices.AppendSeq(keys, scan.Iter()); scan.Err() != nil {
					return nil, scan.Err()
				}
			}
			return keys, err
		},
		"subscribe": func(w []string) (any, error) {
			go listen(db, w[0])
			return nil, nil
		},
		"publish": func(w []string) (any, error) {
			return db.Do(ctx, db.B().Publish().Channel(w[0]).Message(w[1]).Build()).AsInt64()
		},
		"events": func(w []string) (any, error) {
			primaries, err := primariesOf(db)
			for _, node := range primaries {
				go listen(node, w[0])
			}
			return nil, err
		},
		"replica": func(w []string) (any, error) {
			reader, err := connectReader()
			if err != nil {
				return nil, err
			}
			return reader.Do(ctx, reader.B().Get().Key(w[0]).Build()).ToString()
		},
	}
}
