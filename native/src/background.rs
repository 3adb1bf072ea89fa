//! Threads for the bytes of segment objects. They give way to the event loop and to the WAL's threads.
//!
//! The runtime's pool cannot be used for that: a thread without privileges cannot take a higher priority again.

use std::collections::VecDeque;
use std::io;
use std::sync::{Condvar, Mutex};
use std::time::Duration;

/// As many as there are uploads at a time.
const MAX_THREADS: usize = 4;
/// A thread without work ends, and frees its memory. Longer than the default interval of uploads.
const IDLE: Duration = Duration::from_secs(15);
/// About a quarter of a contested core. With less, a busy neighbour would delay the uploads that a move waits for.
const NICENESS: i32 = 5;
/// From Linux 6.12 on, a thread that wakes up interrupts one with a longer time slice at once. Older kernels ignore it.
const SLICE: Duration = Duration::from_millis(10);

type Work = Box<dyn FnOnce() + Send>;

struct Pool {
    waiting: VecDeque<Work>,
    threads: usize,
    idle: usize,
}

static POOL: Mutex<Pool> = Mutex::new(Pool { waiting: VecDeque::new(), threads: 0, idle: 0 });
static ARRIVED: Condvar = Condvar::new();

/// Runs `work` on one of the threads. If the system allows no thread at all, it runs on the caller's.
pub fn run(work: impl FnOnce() + Send + 'static) {
    let mut pool = POOL.lock().expect("a panic ends the process");
    if pool.waiting.len() >= pool.idle && pool.threads < MAX_THREADS && spawn().is_ok() {
        pool.threads += 1;
    }
    if pool.threads == 0 {
        drop(pool);
        return work();
    }
    pool.waiting.push_back(Box::new(work));
    drop(pool);
    ARRIVED.notify_one();
}

/// Processor time of the calling thread.
pub fn thread_time() -> Duration {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: `time` is valid for the write. After a failure it is still zero.
    unsafe { libc::clock_gettime(libc::CLOCK_THREAD_CPUTIME_ID, &mut time) };
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}

fn spawn() -> io::Result<()> {
    let serve = || {
        give_way();
        while let Some(work) = take() {
            work();
        }
    };
    std::thread::Builder::new().name("weir-background".into()).spawn(serve).map(drop)
}

/// None: the thread has been idle for long, and is no longer counted.
fn take() -> Option<Work> {
    let mut pool = POOL.lock().expect("a panic ends the process");
    pool.idle += 1;
    (pool, _) = ARRIVED.wait_timeout_while(pool, IDLE, |pool| pool.waiting.is_empty()).expect("a panic ends the process");
    pool.idle -= 1;
    let work = pool.waiting.pop_front();
    pool.threads -= usize::from(work.is_none());
    work
}

/// Lowers the priority of the calling thread. A refusal costs only latency.
pub fn give_way() {
    // Counted from the first thread, because a new thread inherits the priority of the one that has started it.
    // SAFETY: these calls touch no memory. On Linux the id 0 is the calling thread, and that of the process is its first thread.
    let niceness = unsafe {
        libc::setpriority(libc::PRIO_PROCESS, 0, libc::getpriority(libc::PRIO_PROCESS, libc::getpid() as libc::id_t) + NICENESS);
        libc::getpriority(libc::PRIO_PROCESS, 0)
    };
    let attributes = libc::sched_attr {
        size: size_of::<libc::sched_attr>() as u32,
        // Such a thread interrupts nobody when it wakes up.
        sched_policy: libc::SCHED_BATCH as u32,
        sched_flags: 0,
        sched_nice: niceness,
        sched_priority: 0,
        sched_runtime: SLICE.as_nanos() as u64,
        sched_deadline: 0,
        sched_period: 0,
    };
    // SAFETY: the kernel reads `size` bytes of `attributes`. Thread 0 is the calling one.
    unsafe { libc::syscall(libc::SYS_sched_setattr, 0, &raw const attributes, 0) };
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::channel;

    use super::*;

    fn niceness() -> i32 {
        // SAFETY: touches no memory.
        unsafe { libc::getpriority(libc::PRIO_PROCESS, 0) }
    }

    #[test]
    fn all_work_is_done_at_a_lower_priority_and_the_caller_keeps_its_own() {
        let before = niceness();
        let (sender, receiver) = channel();
        for _ in 0..100 {
            let sender = sender.clone();
            run(move || sender.send(niceness()).expect("the test listens"));
        }
        drop(sender);
        assert_eq!(receiver.iter().collect::<Vec<_>>(), [(before + NICENESS).min(19); 100]);
        assert_eq!(niceness(), before);
    }

    #[test]
    fn giving_way_twice_lowers_the_priority_once() {
        let before = niceness();
        let twice = std::thread::spawn(|| {
            give_way();
            give_way();
            niceness()
        });
        assert_eq!(twice.join().expect("no panic"), (before + NICENESS).min(19));
    }
}
