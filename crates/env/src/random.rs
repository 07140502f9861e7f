//! Random numbers. Outside a simulation they are cryptographically secure.

use std::convert::Infallible;
use std::hash::BuildHasher;

use foldhash::SharedSeed;
use foldhash::fast::{FoldHasher, SeedableRandomState};
use rand::distr::uniform::{SampleRange, SampleUniform};
use rand::distr::{Distribution, StandardUniform};
use rand::{RngExt, TryCryptoRng, TryRng};

use crate::simulation;

pub fn rng() -> Random {
    Random(())
}

pub fn random<T>() -> T
where
    StandardUniform: Distribution<T>,
{
    rng().random()
}

pub fn random_range<T: SampleUniform>(range: impl SampleRange<T>) -> T {
    rng().random_range(range)
}

/// A handle to the thread's generator.
#[derive(Debug, Clone, Copy)]
pub struct Random(());

impl TryRng for Random {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        self.try_next_u64().map(|number| number as u32)
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        Ok(simulation::current().map_or_else(rand::random, |simulation| simulation.random()))
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        for chunk in bytes.chunks_mut(8) {
            chunk.copy_from_slice(&self.try_next_u64()?.to_le_bytes()[..chunk.len()]);
        }
        Ok(())
    }
}

impl TryCryptoRng for Random {}

/// A randomly seeded hasher for maps on the data path, where SipHash costs too much.
#[derive(Debug, Clone)]
pub struct FastHashState(SeedableRandomState);

impl Default for FastHashState {
    #[inline]
    fn default() -> FastHashState {
        FastHashState(match simulation::current() {
            None => SeedableRandomState::random(),
            Some(simulation) => SeedableRandomState::with_seed(simulation.random(), SharedSeed::global_fixed()),
        })
    }
}

impl BuildHasher for FastHashState {
    type Hasher = FoldHasher<'static>;

    #[inline]
    fn build_hasher(&self) -> FoldHasher<'static> {
        self.0.build_hasher()
    }
}
