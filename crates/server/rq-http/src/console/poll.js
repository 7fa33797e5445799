// Repeats a task while the page is visible.

/** The time between two runs, in milliseconds. */
export const POLL_INTERVAL = 2000;

/**
 * Creates a poller. Its runs never overlap.
 * @param {() => Promise<void>} task handles its own errors
 */
export function poller(task) {
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer;
  let isOn = false;
  let isRunning = false;

  async function run() {
    clearTimeout(timer);
    if (isRunning) return;
    isRunning = true;
    try {
      if (!document.hidden) await task();
    } finally {
      isRunning = false;
      if (isOn) timer = setTimeout(run, POLL_INTERVAL);
    }
  }

  return {
    /** Runs the task now, and from then on at the interval. */
    start() {
      isOn = true;
      run();
    },
    stop() {
      isOn = false;
      clearTimeout(timer);
    },
  };
}
