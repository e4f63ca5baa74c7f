//! Shorteners with Postgres, replicas and Redis: the effects of each server's failure, and what must keep working.

mod changes;
mod clicks;
mod connecting;
mod distance;
mod edits;
mod failover;
mod forks;
mod managed;
mod migrating;
mod privileges;
mod promotions;
mod redis_services;
mod refusals;
mod replicas;
mod shared_cache;
mod shared_redis;
mod site;
mod slow;
mod sources;
mod stalls;
mod stuck;
mod timelines;
