// Dialogs that confirm irreversible actions and show long values.

import { byId } from "./dom.js";

const value = byId("value", HTMLDialogElement);
const valueText = byId("value-text", HTMLPreElement);
const question = byId("question", HTMLDialogElement);
const answer = byId("question-answer", HTMLInputElement);

/**
 * Shows a value in full.
 * @param {string} text
 */
export function showText(text) {
  valueText.textContent = text;
  value.showModal();
}

/**
 * Asks for confirmation.
 * @param {string} text
 * @param {string} [word] a word that the user must type to confirm
 * @returns {Promise<boolean>}
 */
export function ask(text, word = "") {
  byId("question-text", HTMLElement).textContent = text;
  byId("question-word", HTMLElement).textContent = word;
  byId("question-word-label", HTMLElement).hidden = word === "";
  answer.value = "";
  answer.required = word !== "";
  answer.oninput = () => answer.setCustomValidity(answer.value === word ? "" : `Type ${word}`);
  answer.setCustomValidity(word === "" ? "" : `Type ${word}`);
  question.returnValue = "";
  question.showModal();
  // A key that is still held down must not confirm.
  if (word === "") byId("question-no", HTMLElement).focus();
  return new Promise((resolve) => {
    question.addEventListener("close", () => resolve(question.returnValue === "yes"), { once: true });
  });
}
