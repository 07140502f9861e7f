//! State that belongs to a process or a thread. Plain statics and thread-locals are not enough, because all simulated
//! processes and threads share one real process and thread.

use std::any::{Any, TypeId};
use std::ops::Deref;
use std::rc::Rc;
use std::sync::OnceLock;
use std::thread::LocalKey;

use crate::simulation;

/// A `static` that is created at its first use, once in each process.
#[derive(Debug)]
pub struct PerProcess<T> {
    real: OnceLock<T>,
    create: fn() -> T,
}

impl<T> PerProcess<T> {
    pub const fn new(create: fn() -> T) -> PerProcess<T> {
        PerProcess { real: OnceLock::new(), create }
    }
}

impl<T: 'static> Deref for PerProcess<T> {
    type Target = T;

    #[inline]
    fn deref(&self) -> &T {
        let Some(simulation) = simulation::current() else { return self.real.get_or_init(self.create) };
        let value = simulation.process_local(std::ptr::from_ref(self).addr(), &|| Box::leak(Box::new((self.create)())));
        value.downcast_ref().expect("an address has one type")
    }
}

/// Accesses a thread-local value that must survive while its thread blocks. Each such value needs its own type.
#[inline]
pub fn with_thread_local<T: Default + 'static, R>(key: &'static LocalKey<T>, access: impl FnOnce(&T) -> R) -> R {
    let Some(simulation) = simulation::current() else { return key.with(access) };
    let value = simulation.thread_local(TypeId::of::<T>(), || Rc::new(T::default()));
    access(value.downcast_ref().expect("the key is the type"))
}

/// The [`substitute`] for the random boot ID that the kernel generates at each boot.
#[derive(Debug, Clone)]
pub struct BootId(pub String);

/// Returns the object that the simulation provides to this process in place of a real resource, such as its disks.
#[inline]
pub fn substitute<T: Any + Clone>() -> Option<T> {
    simulation::current()?.substitute(TypeId::of::<T>())?.downcast_ref().cloned()
}
