//! raft-engine, OkayWAL and nodedb-wal behind C functions, so that bench/wal_bench.cpp measures
//! them with the same code as varve. A function that fails prints the cause to the standard error.

use std::cell::RefCell;
use std::error::Error;
use std::ffi::{c_char, CStr};
use std::sync::{Mutex, MutexGuard, PoisonError};

use nodedb_wal::segment::truncate_segments;
use nodedb_wal::{SegmentedWal, SegmentedWalConfig};
use okaywal::{LogVoid, WriteAheadLog};
use protobuf::well_known_types::BytesValue;
use raft_engine::{Config, Engine, LogBatch, MessageExt, ReadableSize};

type Outcome<T> = Result<T, Box<dyn Error>>;

/// raft-engine stores Protobuf messages that know their index. Here it is the first eight bytes.
struct Indexed;

impl MessageExt for Indexed {
    type Entry = BytesValue;

    fn index(entry: &BytesValue) -> u64 {
        u64::from_le_bytes(std::array::from_fn(|i| entry.value[i]))
    }
}

thread_local! {
    // Reused, so that raft-engine is not charged for building each message.
    static SCRATCH: RefCell<([BytesValue; 1], LogBatch)> = RefCell::default();
}

enum Store {
    RaftEngine(Box<Engine>),
    OkayWal(WriteAheadLog),
    NodeDb(Box<Mutex<SegmentedWal>>),
}

fn locked(log: &Mutex<SegmentedWal>) -> MutexGuard<'_, SegmentedWal> {
    log.lock().unwrap_or_else(PoisonError::into_inner)
}

/// An open write-ahead log, and the value of all its records.
pub struct Peer {
    store: Store,
    value: Vec<u8>,
}

impl Peer {
    fn open(name: &CStr, directory: &CStr, value: Vec<u8>) -> Outcome<Self> {
        let dir = directory.to_str()?.to_owned();
        let store = match name.to_str()? {
            "raft_engine" => Store::RaftEngine(Box::new(Engine::open(Config {
                dir,
                batch_compression_threshold: ReadableSize(0), // the others do not compress
                ..Config::default()
            })?)),
            "okaywal" => Store::OkayWal(WriteAheadLog::recover(dir, LogVoid)?),
            "nodedb" => {
                let log = SegmentedWal::open(SegmentedWalConfig::new(dir.into()))?;
                Store::NodeDb(Box::new(Mutex::new(log)))
            }
            other => return Err(format!("there is no peer {other}").into()),
        };
        Ok(Self { store, value })
    }

    fn append(&self, stream: u64, index: u64) -> Outcome<()> {
        match &self.store {
            Store::RaftEngine(engine) => SCRATCH.with_borrow_mut(|(entries, batch)| {
                if entries[0].value.len() != self.value.len() {
                    entries[0].value.clone_from(&self.value);
                }
                entries[0].value[..8].copy_from_slice(&index.to_le_bytes());
                batch.add_entries::<Indexed>(stream, entries)?;
                engine.write(batch, true)?;
                Ok(())
            }),
            Store::OkayWal(log) => {
                let mut entry = log.begin_entry()?;
                entry.write_chunk(&self.value)?;
                entry.commit()?;
                Ok(())
            }
            Store::NodeDb(log) => {
                let mut log = locked(log);
                log.append(1, 0, 0, 0, &self.value)?;
                Ok(log.sync()?)
            }
        }
    }

    fn trim(&self, kept: u64) -> Outcome<()> {
        match &self.store {
            Store::RaftEngine(engine) => {
                engine.compact_to(0, engine.last_index(0).unwrap_or(0).saturating_sub(kept));
                engine.purge_expired_files()?;
            }
            Store::OkayWal(_) => {}
            Store::NodeDb(log) => {
                let log = locked(log);
                let directory = log.wal_dir().to_owned();
                let (end, active) = (log.next_lsn(), log.active_segment_first_lsn());
                drop(log); // so that appends do not wait for the deletion
                truncate_segments(&directory, end.saturating_sub(kept), active)?;
            }
        }
        Ok(())
    }
}

fn reported<T>(outcome: Outcome<T>) -> Option<T> {
    outcome.map_err(|error| eprintln!("{error}")).ok()
}

/// Opens the peer `raft_engine`, `okaywal` or `nodedb` in `directory`. Returns null if that fails.
///
/// # Safety
/// `name` and `directory` are C strings, and `value` has `size` bytes, at least eight.
#[no_mangle]
pub unsafe extern "C" fn wal_peer_open(
    name: *const c_char,
    directory: *const c_char,
    value: *const u8,
    size: usize,
) -> Option<Box<Peer>> {
    let value = std::slice::from_raw_parts(value, size).to_vec();
    let peer = Peer::open(CStr::from_ptr(name), CStr::from_ptr(directory), value);
    reported(peer).map(Box::new)
}

/// Returns true once the record is durable. A stream has one writer, whose indexes count from 1.
/// raft-engine keeps each stream as a log, and the others have one log for all.
#[no_mangle]
pub extern "C" fn wal_peer_append(peer: &Peer, stream: u64, index: u64) -> bool {
    reported(peer.append(stream, index)).is_some()
}

/// Lets the peer delete all but the last `kept` records of stream 0. OkayWAL keeps none.
#[no_mangle]
pub extern "C" fn wal_peer_trim(peer: &Peer, kept: u64) -> bool {
    reported(peer.trim(kept)).is_some()
}

/// Returns how many records the streams below `streams` hold, or -1 if the peer keeps none.
#[no_mangle]
pub extern "C" fn wal_peer_records(peer: &Peer, streams: u64) -> i64 {
    match &peer.store {
        Store::RaftEngine(engine) => (0..streams)
            .filter_map(|stream| engine.last_index(stream))
            .sum::<u64>() as i64,
        Store::OkayWal(_) => -1,
        Store::NodeDb(log) => locked(log).next_lsn() as i64 - 1,
    }
}

/// Closes and frees the peer.
#[no_mangle]
pub extern "C" fn wal_peer_close(peer: Box<Peer>) {
    if let Store::OkayWal(log) = peer.store {
        reported(log.shutdown().map_err(Into::into));
    }
}
