//! A toy coordinator for testing the runtime. It sends named jobs (*errands*) to other brokers, and stores their
//! results. A result can also be written in a transaction.

use std::collections::BTreeMap;

use bytes::Bytes;
use raftsman_coordinator::runtime::{
    Deadlines, EventContext, Input, Machine, Record, RecordError, RequestId, TransactionalProducer,
};
use raftsman_protocol::{EncodeError, Reader, Str, Writer};
use rand::Rng;

/// The toy coordinator's in-memory state: the requests that wait for each errand's result.
#[derive(Debug, Default)]
pub struct Errands {
    waiting: BTreeMap<Str, Vec<RequestId>>,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Progress {
    /// The errand was sent to another broker and has no result yet. It is resent after each failover.
    Sent,
    Done(i32),
}

#[derive(Debug, Clone, PartialEq)]
pub struct Errand {
    pub name: Str,
    pub progress: Option<Progress>,
}

#[derive(Debug, Clone)]
pub enum Request {
    /// Runs an errand, and responds with its result.
    Run(Str),
    /// Sets a result that takes effect once the transaction is committed.
    Set(Str, i32, TransactionalProducer),
    Forget(Str),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct SendAgain;

impl Machine for Errands {
    const TOPIC: &'static str = "__errands";

    type Config = ();
    type Record = Errand;
    type State = BTreeMap<Str, Progress>;
    type Request = Request;
    type Reply = Option<i32>;
    type Call = Str;
    type CallResult = (Str, i32);
    type Timer = SendAgain;

    fn replay(state: &mut Self::State, record: &Errand) {
        match record.progress {
            Some(progress) => drop(state.insert(record.name.clone(), progress)),
            None => drop(state.remove(&record.name)),
        }
    }

    fn load(ctx: &mut EventContext<'_, Errands>) -> Errands {
        for (name, _) in ctx.state.iter().filter(|(_, progress)| **progress == Progress::Sent) {
            ctx.deadlines.set(ctx.now.monotonic, name, SendAgain);
        }
        Errands::default()
    }

    fn step(&mut self, ctx: &mut EventContext<'_, Errands>, input: Input<'_, Errands>, _rng: &mut dyn Rng) {
        match input {
            Input::Request(origin, Request::Run(name)) => self.run(ctx, origin.request, name),
            Input::Request(origin, Request::Set(name, result, producer)) => {
                let progress = Some(Progress::Done(*result));
                ctx.write_in_transaction(*producer, vec![Errand { name: name.clone(), progress }]);
                ctx.reply(origin.request, Some(*result));
            }
            Input::Request(origin, Request::Forget(name)) => {
                self.finish(ctx, name, None);
                ctx.reply(origin.request, None);
            }
            Input::Timer(name, SendAgain) => ctx.call(name),
            Input::CallResult((name, result)) => match ctx.state.get(&name) {
                Some(Progress::Sent) => self.finish(ctx, &name, Some(result)),
                // A transaction set the errand's result while the call was in flight. Keep that result, and ignore the
                // call's.
                Some(Progress::Done(earlier)) => {
                    ctx.depend_on([name.clone()]);
                    self.reply_to_all(ctx, &name, Some(*earlier));
                }
                None => {}
            },
            Input::TopicsDeleted(_) | Input::TopicsChanged(_) => {}
        }
    }

    fn replayed(&mut self, _record: &Errand, _deadlines: &mut Deadlines<SendAgain>) {}

    fn rejected(&mut self, ctx: &mut EventContext<'_, Errands>, name: &Str) -> Vec<RequestId> {
        if ctx.state.get(name) == Some(&Progress::Sent) {
            ctx.deadlines.set(ctx.now.monotonic, name, SendAgain);
        }
        self.waiting.remove(name).unwrap_or_default()
    }

    fn abandon(&mut self) -> Vec<RequestId> {
        std::mem::take(&mut self.waiting).into_values().flatten().collect()
    }
}

impl Errands {
    fn run(&mut self, ctx: &mut EventContext<'_, Errands>, request: RequestId, name: &Str) {
        ctx.depend_on([name.clone()]);
        match ctx.state.get(name) {
            Some(Progress::Done(result)) => ctx.reply(request, Some(*result)),
            Some(Progress::Sent) => self.waiting.entry(name.clone()).or_default().push(request),
            None => {
                self.waiting.entry(name.clone()).or_default().push(request);
                ctx.write_remembered(Errand { name: name.clone(), progress: Some(Progress::Sent) });
                ctx.call(name.clone());
            }
        }
    }

    fn finish(&mut self, ctx: &mut EventContext<'_, Errands>, name: &Str, result: Option<i32>) {
        ctx.write_remembered(Errand { name: name.clone(), progress: result.map(Progress::Done) });
        self.reply_to_all(ctx, name, result);
    }

    fn reply_to_all(&mut self, ctx: &mut EventContext<'_, Errands>, name: &Str, result: Option<i32>) {
        for request in self.waiting.remove(name).unwrap_or_default() {
            ctx.reply(request, result);
        }
    }
}

impl Record for Errand {
    type Key = Str;
    type Subject = Str;

    fn key(&self) -> Str {
        self.name.clone()
    }

    fn subject(&self) -> Str {
        self.name.clone()
    }

    fn encode(&self) -> Result<(Bytes, Option<Bytes>), EncodeError> {
        let value = self.progress.map(|progress| {
            let mut w = Writer::new();
            w.i32(match progress {
                Progress::Sent => -1,
                Progress::Done(result) => result,
            });
            w.into_bytes()
        });
        Ok((Bytes::copy_from_slice(self.name.as_bytes()), value))
    }

    fn decode(key: Bytes, value: Option<Bytes>) -> Result<Option<Errand>, RecordError> {
        let progress = match value.map(|value| Reader::new(value).i32()).transpose()? {
            Some(-1) => Some(Progress::Sent),
            result => result.map(Progress::Done),
        };
        Ok(Some(Errand { name: Str::copy_from(&String::from_utf8_lossy(&key)), progress }))
    }
}
