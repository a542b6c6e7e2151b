#include "storage/sigbus_guard.hpp"

#include <pthread.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdint>
#include <mutex>
#include <utility>

#include "platform/platform.hpp"
#include "varve/detail/base/service_thread.hpp"
#include "varve/detail/state/event_log.hpp"
#include "varve/embedding.hpp"

namespace varve::inline v0::detail {

// One guarded range. The handler may look at it at any time, on any thread, so everything it reads
// is atomic and a slot's memory is never given back.
struct SigbusGuard::Slot {
  std::atomic<std::uint64_t> version{0};  // odd while the range is being changed
  std::atomic<std::uintptr_t> begin{0};
  std::atomic<std::uintptr_t> end{0};
  std::atomic<bool> faulted{false};
  Slot* next_free = nullptr;  // guarded by registry_mutex

  void set(std::uintptr_t new_begin, std::uintptr_t new_end) noexcept {
    version.fetch_add(1);
    begin.store(new_begin);
    end.store(new_end);
    version.fetch_add(1);
  }

  // A slot that changes meanwhile is not the one that was hit: nobody may use a mapping whose guard
  // is being made or destroyed. So there is nothing to wait for, which a handler must not do.
  bool holds(std::uintptr_t address) const noexcept {
    const std::uint64_t before = version.load();
    const bool inside = begin.load() <= address && address < end.load();
    return inside && before % 2 == 0 && version.load() == before;
  }
};

namespace {

using GuardSlot = SigbusGuard::Slot;

static_assert(std::atomic<std::uint64_t>::is_always_lock_free);
static_assert(std::atomic<std::uintptr_t>::is_always_lock_free);
static_assert(std::atomic<bool>::is_always_lock_free);

struct Chunk {
  std::array<GuardSlot, 64> slots{};
  std::atomic<Chunk*> next{nullptr};
};

// A handler that varve's has replaced. Each has its own entry point into varve's handler: a later
// handler that calls or reinstalls its predecessor then continues down the chain, and not in a circle.
struct ReplacedHandler {
  struct sigaction action {};
  std::atomic<bool> spent{false};  // it asked for SA_RESETHAND and was called
};
constexpr std::size_t replaced_handlers_max = 16;

// All of these are used by the handler until the very end of the process, so none has a destructor.
constinit Chunk first_chunk;
constinit std::mutex registry_mutex;
constinit Chunk* last_chunk = nullptr;
constinit GuardSlot* first_free = nullptr;
// Written before the handler is installed; 0: not yet.
constinit std::uintptr_t system_page_bytes = 0;
constinit std::array<ReplacedHandler, replaced_handlers_max> replaced_handlers{};
constinit std::size_t replaced_handler_count = 0;
constinit std::atomic<bool> warns_if_replaced{false};  // installed, and no warning since

GuardSlot* find_slot(std::uintptr_t address) noexcept {
  for (Chunk* chunk = &first_chunk; chunk != nullptr; chunk = chunk->next.load()) {
    for (GuardSlot& slot : chunk->slots) {
      if (slot.holds(address)) return &slot;
    }
  }
  return nullptr;
}

// Whether the signal stands for an access of this very thread, rather than being sent by somebody.
bool is_synchronous(const siginfo_t& info) noexcept {
  return platform::bus_error(info) != platform::BusError::sent;
}

bool replace_page(const siginfo_t& info) noexcept {
  if (platform::bus_error(info) != platform::BusError::bad_page) return false;
  const auto address = reinterpret_cast<std::uintptr_t>(info.si_addr);
  GuardSlot* const slot = find_slot(address);
  if (slot == nullptr) return false;
  // The flag comes first: no other thread may read the zeros without seeing it.
  slot->faulted.store(true);
  void* const page = reinterpret_cast<void*>(address - address % system_page_bytes);
  return ::mmap(page, system_page_bytes, PROT_READ | PROT_WRITE,
                MAP_FIXED | MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0) != MAP_FAILED;
}

void pass_on(ReplacedHandler& to, int signal, siginfo_t* info, void* context) noexcept {
  const struct sigaction& previous = to.action;
  const bool spent =
      (previous.sa_flags & static_cast<int>(SA_RESETHAND)) != 0 && to.spent.exchange(true);
  if (!spent) {
    if (previous.sa_handler == SIG_IGN && !is_synchronous(*info)) return;
    if (previous.sa_handler != SIG_DFL && previous.sa_handler != SIG_IGN) {
      if ((previous.sa_flags & SA_SIGINFO) == 0) return previous.sa_handler(signal);
      return previous.sa_sigaction(signal, info, context);
    }
  }
  // Repeating the access meets the default action; a signal that was sent must be sent once more.
  struct sigaction action {};
  action.sa_handler = SIG_DFL;
  ::sigaction(SIGBUS, &action, nullptr);
  if (!is_synchronous(*info)) ::raise(signal);
}

template <std::size_t Index>
void on_sigbus(int signal, siginfo_t* info, void* context) {
  const int saved_errno = errno;
  if (!replace_page(*info)) pass_on(replaced_handlers[Index], signal, info, context);
  errno = saved_errno;
}

template <std::size_t... Index>
constexpr auto list_sigbus_entries(std::index_sequence<Index...> /*indexes*/) noexcept {
  return std::array<void (*)(int, siginfo_t*, void*), sizeof...(Index)>{&on_sigbus<Index>...};
}
constexpr auto sigbus_entries =
    list_sigbus_entries(std::make_index_sequence<replaced_handlers_max>());

struct sigaction current_sigbus_action() noexcept {
  struct sigaction current {};
  ::sigaction(SIGBUS, nullptr, &current);
  return current;
}

bool is_own_handler(const struct sigaction& action) noexcept {
  return (action.sa_flags & SA_SIGINFO) != 0 &&
         std::ranges::find(sigbus_entries, action.sa_sigaction) != sigbus_entries.end();
}

// A child that is forked while another thread has the lock would never get it.
void keep_lock_through_forks() noexcept {
  static constexpr auto lock = [] { registry_mutex.lock(); };
  static constexpr auto unlock = [] { registry_mutex.unlock(); };
  (void)pthread_atfork(lock, unlock, unlock);
}

// The caller holds registry_mutex. Returns false if no entry point is left.
bool install_handler() noexcept {
  if (system_page_bytes == 0) {
    stay_loaded(&first_chunk);  // the handler stays until the process ends
    keep_lock_through_forks();
    system_page_bytes = static_cast<std::uintptr_t>(::sysconf(_SC_PAGESIZE));
  }
  struct sigaction previous = current_sigbus_action();
  // varve's own handler is installed again, because signal(SIGBUS, saved) loses its flags.
  if (const auto entry = std::ranges::find(sigbus_entries, previous.sa_sigaction);
      entry != sigbus_entries.end())
    previous = replaced_handlers[static_cast<std::size_t>(entry - sigbus_entries.begin())].action;
  const auto is_previous = [&](const struct sigaction& known) {
    return known.sa_handler == previous.sa_handler && known.sa_flags == previous.sa_flags;
  };
  std::size_t index = 0;
  while (index < replaced_handler_count && !is_previous(replaced_handlers[index].action)) ++index;
  if (index == replaced_handlers_max) return false;
  if (index == replaced_handler_count)
    replaced_handlers[replaced_handler_count++].action = previous;
  replaced_handlers[index].spent = false;
  struct sigaction action {};
  action.sa_sigaction = sigbus_entries[index];
  action.sa_mask = previous.sa_mask;
  action.sa_flags = SA_SIGINFO | SA_ONSTACK | (previous.sa_flags & (SA_RESTART | SA_NODEFER));
  ::sigaction(SIGBUS, &action, nullptr);
  warns_if_replaced = true;
  return true;
}

GuardSlot* take_slot() {
  const std::lock_guard lock(registry_mutex);
  if (system_page_bytes == 0) (void)install_handler();
  if (first_free == nullptr) {
    Chunk* const more = last_chunk == nullptr ? &first_chunk : new Chunk;
    if (last_chunk != nullptr) last_chunk->next.store(more);
    last_chunk = more;
    for (GuardSlot& slot : more->slots) slot.next_free = std::exchange(first_free, &slot);
  }
  return std::exchange(first_free, first_free->next_free);
}

}  // namespace

SigbusGuard::SigbusGuard(const void* begin, std::size_t bytes) : slot_(take_slot()) {
  const auto address = reinterpret_cast<std::uintptr_t>(begin);
  const std::uintptr_t rounded =
      (bytes + system_page_bytes - 1) / system_page_bytes * system_page_bytes;
  slot_->faulted.store(false);
  slot_->set(address, address + rounded);
}

SigbusGuard::~SigbusGuard() {
  slot_->set(0, 0);
  const std::lock_guard lock(registry_mutex);
  slot_->next_free = std::exchange(first_free, slot_);
}

bool SigbusGuard::faulted() const noexcept {
#if !defined(__SANITIZE_THREAD__)  // gcc's knows no fences
  // What the caller read from the pages must not be delayed beyond the look at the flag.
  std::atomic_thread_fence(std::memory_order_acquire);
#endif
  return slot_->faulted.load(std::memory_order_acquire);
}

void warn_if_sigbus_handler_replaced(const EventLog& log) noexcept {
  if (!log.has_logger() || !warns_if_replaced) return;
  const struct sigaction current = current_sigbus_action();
  if (is_own_handler(current) || !warns_if_replaced.exchange(false)) return;
  const char* const by = current.sa_handler == SIG_DFL   ? "SIG_DFL"
                         : current.sa_handler == SIG_IGN ? "SIG_IGN"
                                                         : "handler";
  log.write(events::sigbus_handler_replaced, by);
}

}  // namespace varve::inline v0::detail

varve::Result<void> varve::restore_sigbus_handler() {
  const std::lock_guard lock(detail::registry_mutex);
  if (detail::install_handler()) return {};
  return Error(Errc::invalid_argument,
               "restore_sigbus_handler: the process has had too many different SIGBUS handlers; "
               "install them all first, and call this once");
}
