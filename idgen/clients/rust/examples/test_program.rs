//! The test program of the Rust client. `idgen/clients/test/program.py` explains its commands.
#![expect(clippy::print_stdout, reason = "it answers on stdout")]

use std::fmt::Write as _;
use std::io::{self, Read as _, Write as _};
use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, mpsc};
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, JoinHandle, Thread};
use std::time::Duration;

use stint_ids::{Client, Error, Ids, Status};

#[derive(Default)]
struct Program {
    ids: Option<Ids>,
    client: Option<Client>,
    namespace: String,
    authority: Option<Vec<u8>>,
    on_demand: bool,
    started: Vec<JoinHandle<String>>,
    held: Vec<Ids>,
    last_error: Option<Error>,
}

fn main() {
    let mut program = Program::default();
    for line in io::stdin().lines() {
        let line = line.expect("commands are text");
        let answer = program.run(&line.split(' ').collect::<Vec<_>>());
        println!("{}", answer.unwrap_or_else(|error| name(program.last_error.insert(error))));
    }
}

impl Program {
    fn run(&mut self, command: &[&str]) -> Result<String, Error> {
        let ids = || self.ids.as_ref().ok_or(Error::Closed);
        let number = |text: &str| text.parse::<usize>().expect("it is a number");
        match *command {
            ["open", servers, key, namespace, reserve, timeout, patience] => {
                let [key, namespace] = [key, namespace].map(|text| text.trim_start_matches('-'));
                let builder = Ids::builder(servers.split(',').map(decode), decode(key), namespace)
                    .on_demand(std::mem::take(&mut self.on_demand));
                let mut builder = builder.reserve(time(reserve)).timeout(time(timeout)).patience(time(patience));
                if let Some(pem) = self.authority.take() {
                    builder = builder.certificate_authority(pem);
                }
                self.client = Some(builder.clone().build_client()?);
                self.ids = Some(builder.build()?);
                namespace.clone_into(&mut self.namespace);
            }
            ["trust", file] => self.authority = Some(std::fs::read(decode(file)).expect("the file can be read")),
            ["demand"] => self.on_demand = true,
            ["next", count] => return next(ids()?, number(count)),
            ["each", namespaces] => {
                let client = self.client.as_ref().ok_or(Error::Closed)?;
                let drawn = namespaces.split(',').map(|namespace| Ok(client.next(namespace)?.to_string()));
                return Ok(drawn.collect::<Result<Vec<_>, Error>>()?.join(" "));
            }
            ["start", namespaces] => namespaces.split(',').for_each(|namespace| self.start(namespace.to_owned())),
            ["abandon", namespace, count] => {
                let client = self.client.as_ref().ok_or(Error::Closed)?;
                let mut calls: Vec<_> = (0..number(count)).map(|_| Box::pin(client.next_async(namespace))).collect();
                for call in &mut calls {
                    assert!(call.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
                }
            }
            ["join"] => {
                let results = self.started.drain(..).map(|call| call.join().expect("no call panics"));
                return Ok(results.collect::<Vec<_>>().join(" "));
            }
            ["burst", count] => return Ok(burst(ids()?, number(count)).0.join(" ")),
            ["sleeps", count] => return Ok(burst(ids()?, number(count)).1.to_string()),
            ["runs", count] => return runs(ids()?, number(count)),
            ["repeat", "id", count] => {
                let ids = ids()?;
                (0..number(count)).try_for_each(|_| ids.next().map(drop))?;
            }
            // A baseline for benchmarks: the work of `Uuid::new_v4`, which reads 16 random bytes and sets six bits.
            ["repeat", "uuid", count] => {
                (0..number(count)).try_for_each(|_| getrandom::fill(&mut [0; 16])).expect("the system has randomness");
            }
            ["threads", what, threads, count] => self.threads(what, number(threads), number(count))?,
            ["status"] => return Ok(shown(ids()?.status())),
            ["status", namespace] => return Ok(shown(self.client.as_ref().ok_or(Error::Closed)?.status(namespace))),
            ["text", prefix] => return ids()?.text(prefix),
            ["text", prefix, namespace] => return self.client.as_ref().ok_or(Error::Closed)?.text(namespace, prefix),
            ["fork", count] => return self.fork(number(count)),
            ["pins"] => {
                let poll = pin!(ids()?.text_async("ord")).poll(&mut Context::from_waker(Waker::noop()));
                return Ok(poll.is_ready().to_string());
            }
            ["tasks"] => return Ok(std::fs::read_dir("/proc/self/task").expect("this is Linux").count().to_string()),
            ["hold"] => self.held.push(ids()?.clone()),
            ["collect"] => {}
            ["why"] => {
                let error = self.last_error.as_ref().expect("there was an error");
                return Ok(format!("{error} {error:?} {:?} {:?}", self.ids, self.client).replace('\n', " "));
            }
            ["close"] => {
                self.client.iter().for_each(Client::close);
                ids()?.close();
            }
            ["drop"] => self.ids = None,
            _ => panic!("unknown command: {command:?}"),
        }
        Ok("ok".to_owned())
    }

    fn threads(&self, what: &str, threads: usize, count: usize) -> Result<(), Error> {
        let (ids, client) = self.ids.as_ref().zip(self.client.as_ref()).ok_or(Error::Closed)?;
        let counter = AtomicU64::new(0);
        let work = || match what {
            "id" => (0..count).try_for_each(|_| ids.next().map(drop)),
            "each" => (0..count).try_for_each(|_| client.next(&self.namespace).map(drop)),
            _ => (0..count).try_for_each(|_| {
                counter.fetch_add(1, Ordering::Relaxed);
                Ok(())
            }),
        };
        thread::scope(|scope| {
            let running: Vec<_> = (0..threads).map(|_| scope.spawn(work)).collect();
            running.into_iter().try_for_each(|thread| thread.join().expect("no call panics"))
        })
    }

    fn start(&mut self, namespace: String) {
        let client = self.client.clone().expect("a client is open");
        let call = move || client.next(&namespace).map_or_else(|_| "failed".to_owned(), |id| id.to_string());
        self.started.push(thread::spawn(call));
    }

    /// Forks, and returns the result of `next` in the child process. The child then drops its copy of the client.
    fn fork(&mut self, count: usize) -> Result<String, Error> {
        let (mut reader, mut writer) = io::pipe().expect("a pipe can be created");
        let fork::Fork::Parent(child) = fork::fork().expect("the process can fork") else {
            let answer = next(&self.ids.take().ok_or(Error::Closed)?, count).unwrap_or_else(|error| name(&error));
            writer.write_all(answer.as_bytes()).expect("the parent reads");
            std::process::exit(0);
        };
        drop(writer);
        let mut answer = String::new();
        reader.read_to_string(&mut answer).expect("the child writes text");
        fork::waitpid(child).expect("the child ends");
        Ok(answer)
    }
}

fn time(seconds: &str) -> Duration {
    Duration::try_from_secs_f64(seconds.parse().expect("it is a number")).unwrap_or(Duration::MAX)
}

fn shown(status: Status) -> String {
    format!("{} {}", status.left, status.failure.unwrap_or_default().replace('\n', " "))
}

fn name(error: &Error) -> String {
    match error {
        Error::Refused(problem) => format!("refused {} {}", problem.status, problem.kind),
        Error::Unavailable { .. } => "unavailable".to_owned(),
        Error::Closed => "closed".to_owned(),
        Error::Forked => "forked".to_owned(),
        Error::Setup(reason) => format!("invalid {reason}"),
        other => other.to_string(),
    }
}

/// Two threads use the blocking call and two the async one, so that each rule is tested with both.
fn next(ids: &Ids, count: usize) -> Result<String, Error> {
    let threads = [false, true, false, true].map(|is_async| {
        let ids = ids.clone();
        let draw = move || if is_async { block_on(ids.next_async()) } else { ids.next() };
        thread::spawn(move || (0..count / 4).map(|_| Ok(draw()?.to_string())).collect::<Result<Vec<_>, _>>())
    });
    let parts = threads.map(|thread| thread.join().expect("no call panics"));
    Ok(parts.into_iter().collect::<Result<Vec<_>, Error>>()?.concat().join(" "))
}

/// Makes all calls at once. Returns their results, and how often they had to wait.
fn burst(ids: &Ids, count: usize) -> (Vec<String>, usize) {
    struct Task(usize, mpsc::Sender<usize>);
    impl Wake for Task {
        fn wake(self: Arc<Self>) {
            self.1.send(self.0).unwrap_or_default(); // The burst may be over.
        }
    }
    let (sender, woken) = mpsc::channel();
    let mut calls: Vec<_> = (0..count).map(|_| Some(Box::pin(ids.next_async()))).collect();
    let mut results = Vec::new();
    let mut sleeps = 0;
    for place in (0..count).chain(woken) {
        let Some(call) = &mut calls[place] else { continue };
        let waker = Waker::from(Arc::new(Task(place, sender.clone())));
        let Poll::Ready(result) = call.as_mut().poll(&mut Context::from_waker(&waker)) else {
            sleeps += 1;
            continue;
        };
        calls[place] = None;
        results.push(result.map_or_else(|_| "failed".to_owned(), |id| id.to_string()));
        if results.len() == count {
            break;
        }
    }
    (results, sleeps)
}

fn runs(ids: &Ids, count: usize) -> Result<String, Error> {
    let mut last = ids.next()?;
    let mut text = last.to_string();
    for _ in 1..count {
        let id = ids.next()?;
        if id - 1 != last {
            write!(text, "-{last} {id}").expect("a string can grow");
        }
        last = id;
    }
    Ok(format!("{text}-{last}"))
}

/// The smallest runtime. It has no timer, so a call that the client doesn't wake would hang.
fn block_on<T>(call: impl Future<Output = T>) -> T {
    struct Unpark(Thread);
    impl Wake for Unpark {
        fn wake(self: Arc<Self>) {
            self.0.unpark();
        }
    }
    let (mut call, waker) = (pin!(call), Waker::from(Arc::new(Unpark(thread::current()))));
    loop {
        match call.as_mut().poll(&mut Context::from_waker(&waker)) {
            Poll::Ready(result) => return result,
            Poll::Pending => thread::park(),
        }
    }
}

/// Undoes percent-encoding.
fn decode(text: &str) -> String {
    let mut parts = text.split('%');
    let mut bytes = Vec::from(parts.next().unwrap_or_default());
    for part in parts {
        bytes.push(u8::from_str_radix(&part[..2], 16).expect("two digits follow"));
        bytes.extend(part[2..].bytes());
    }
    String::from_utf8(bytes).expect("it is text")
}
