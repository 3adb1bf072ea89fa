//! Threads for the bytes of segment objects. They give way to the event loop and to the WAL's threads.
//!
//! The runtime's pool cannot be used for that: a thread without privileges cannot take a higher priority again.
//!
//! Work begins in the order of its arrival, so none starves. Long work lets the short work that waits go before each of its steps.

use std::collections::VecDeque;
use std::io;
use std::sync::{Condvar, Mutex};
use std::time::Duration;

/// As many as there are objects in upload at a time.
const MAX_THREADS: usize = 8;
/// A thread without work ends, and frees its memory. Longer than the default interval of uploads.
const IDLE: Duration = Duration::from_secs(15);
/// About a quarter of a contested core. With less, a busy neighbour would delay the uploads that a move waits for.
const NICENESS: i32 = 5;
/// From Linux 6.12 on, a thread that wakes up interrupts one with a longer time slice at once. Older kernels ignore it.
const SLICE: Duration = Duration::from_millis(10);

/// The event loop's. It waits no longer than that for a thread that has taken its core.
const LOOP_SLICE: Duration = Duration::from_micros(500);

struct Work {
    run: Box<dyn FnOnce() + Send>,
    is_long: bool,
}

struct Pool {
    waiting: VecDeque<Work>,
    threads: usize,
    idle: usize,
    max_threads: usize,
}

static POOL: Mutex<Pool> = Mutex::new(Pool { waiting: VecDeque::new(), threads: 0, idle: 0, max_threads: MAX_THREADS });
static ARRIVED: Condvar = Condvar::new();

/// Runs `work` on one of the threads. If the system allows no thread at all, it runs on the caller's.
pub fn run(work: impl FnOnce() + Send + 'static) {
    submit(Work { run: Box::new(work), is_long: false }, VecDeque::push_back);
}

/// As `run`, for work that calls `let_short_work_pass` before each of its steps.
pub fn run_long(work: impl FnOnce() + Send + 'static) {
    submit(Work { run: Box::new(work), is_long: true }, VecDeque::push_back);
}

/// As `run`, before all that waits.
pub fn run_first(work: impl FnOnce() + Send + 'static) {
    submit(Work { run: Box::new(work), is_long: false }, VecDeque::push_front);
}

/// Runs the short work that waits now on the calling thread. Later arrivals wait for the next call, so the caller always advances.
pub fn let_short_work_pass() {
    run_short_work(&POOL);
}

fn run_short_work(pool: &Mutex<Pool>) {
    let lock = || pool.lock().expect("a panic ends the process");
    let count = lock().waiting.iter().filter(|work| !work.is_long).count();
    // One at a time, because other threads may become free meanwhile.
    let take = || {
        let waiting = &mut lock().waiting;
        waiting.iter().position(|work| !work.is_long).and_then(|at| waiting.remove(at))
    };
    for work in std::iter::from_fn(take).take(count) {
        (work.run)();
    }
}

fn submit(work: Work, enqueue: fn(&mut VecDeque<Work>, Work)) {
    let mut pool = POOL.lock().expect("a panic ends the process");
    if pool.waiting.len() >= pool.idle && pool.threads < pool.max_threads && spawn().is_ok() {
        pool.threads += 1;
    }
    if pool.threads == 0 {
        drop(pool);
        return (work.run)();
    }
    enqueue(&mut pool.waiting, work);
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
            (work.run)();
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
    // Such a thread interrupts nobody when it wakes up.
    set_policy(libc::SCHED_BATCH, 0, niceness, SLICE);
}

/// For the thread that serves clients: the background threads leave it a core, and it gets a short time slice.
pub fn favour_this_thread() {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    POOL.lock().expect("a panic ends the process").max_threads = (cores - 1).clamp(1, MAX_THREADS);
    // SAFETY: these calls touch no memory.
    let (policy, niceness) = unsafe { (libc::sched_getscheduler(0), libc::getpriority(libc::PRIO_PROCESS, 0)) };
    // A policy that an operator has chosen stays. The flag keeps new threads from inheriting the slice, and would take a negative niceness from them.
    if policy == libc::SCHED_OTHER {
        set_policy(policy, if niceness < 0 { 0 } else { libc::SCHED_FLAG_RESET_ON_FORK as u64 }, niceness, LOOP_SLICE);
    }
}

fn set_policy(policy: i32, flags: u64, niceness: i32, slice: Duration) {
    let attributes = libc::sched_attr {
        size: size_of::<libc::sched_attr>() as u32,
        sched_policy: policy as u32,
        sched_flags: flags,
        sched_nice: niceness,
        sched_priority: 0,
        sched_runtime: slice.as_nanos() as u64,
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
    fn short_work_that_waits_passes_long_work_and_later_arrivals_do_not() {
        static OWN: Mutex<Pool> = Mutex::new(Pool { waiting: VecDeque::new(), threads: 0, idle: 0, max_threads: 0 });
        static DONE: Mutex<Vec<&str>> = Mutex::new(Vec::new());
        fn add(name: &'static str, is_long: bool) {
            let run = Box::new(move || {
                DONE.lock().expect("no panic").push(name);
                if name == "read" {
                    add("later read", false);
                }
            });
            OWN.lock().expect("no panic").waiting.push_back(Work { run, is_long });
        }
        add("compression", true);
        add("read", false);
        add("more compression", true);
        add("copy", false);
        run_short_work(&OWN);
        assert_eq!(*DONE.lock().expect("no panic"), ["read", "copy"]);
        run_short_work(&OWN);
        assert_eq!(*DONE.lock().expect("no panic"), ["read", "copy", "later read"]);
        assert_eq!(OWN.lock().expect("no panic").waiting.len(), 2);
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
