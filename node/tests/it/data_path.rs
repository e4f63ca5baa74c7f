//! Shorteners with Postgres, replicas and Redis: the effects of each server's failure, and what must keep working.

mod changes;
mod clicks;
mod connecting;
mod failover;
mod managed;
mod migrating;
mod privileges;
mod redis_services;
mod refusals;
mod shared_cache;
mod shared_redis;
mod slow;
mod sources;
mod stuck;
mod timelines;
