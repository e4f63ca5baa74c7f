//! Shorteners with Postgres, replicas and Redis: the effects of each server's failure, and what must keep working.

mod clicks;
mod failover;
mod migrating;
mod promotions;
mod site;
mod slow;
