/**
 * Reads settings from a properties file and from the command line, for brokers and for CLI commands. A key may be part of a secret. For
 * example, if a PEM block or a JAAS entry lacks the backslashes that continue its lines, each line is read as a key. So messages show only
 * keys that look like setting names.
 */
import { mistake, type Trouble } from "../../base/trouble.ts";
import type { SetValue } from "../values.ts";
import { parseProperties } from "./properties.ts";

export interface PropertiesFile {
  readonly path: string;
  readonly text: string;
}

export interface GivenValue extends SetValue {
  readonly key: string;
  /** How messages refer to the key. It is the key itself, or its position in the file or command line if it may be part of a secret. */
  readonly shownKey: string;
}

const DOTTED_NAME = /^[a-z][\w-]*(\.[\w-]+)+$/;
const PEM_BEGIN = "-----BEGIN";
const PEM_END = "-----END";

export const isFromFile = ({ source }: SetValue): boolean => / line \d+$/.test(source);

/** Throws Trouble "config-bad-syntax". */
export function readFileSettings(file: PropertiesFile | undefined): readonly GivenValue[] {
  if (file === undefined) return [];
  const lines = file.text.split(/\r\n|\n|\r/);
  const properties = parseProperties(file.text, file.path);
  return properties.map(({ key, value, line }, index) => {
    const source = `${file.path} line ${line}`;
    const hasSeparator = /^\s*[^\s=:]+\s*[=:]/.test(lines[line - 1] ?? "");
    const given = { key, value, source, shownKey: hasSeparator && isName(key, value) ? key : source };
    const previous = properties[index - 1];
    if (key.includes(PEM_BEGIN))
      throw brokenPem(previous?.value === "" && DOTTED_NAME.test(previous.key) ? previous.key : undefined, source);
    if (key.includes(PEM_END) || value.split(PEM_BEGIN).length > value.split(PEM_END).length) {
      throw brokenPem(given.shownKey === key ? key : undefined, source);
    }
    const swallowed = findSwallowedLine(lines, line);
    if (swallowed !== undefined) {
      const message = `the security setting in ${file.path} line ${swallowed} is read as a part of the value in line ${line}`;
      throw badSyntax(message, `remove the backslash at the end of line ${swallowed - 1}, or double it`);
    }
    const isAfterComment = /^\s*[#!].*\\\s*$/.test(lines[line - 2] ?? "");
    if (previous?.key.endsWith("sasl.jaas.config") === true && /^user_|LoginModule$/.test(key) && !isAfterComment) {
      const remedy = 'end every line of the entry but the last with a backslash, with no blank after it, and only the last with ";"';
      throw badSyntax(`${source} is a part of the JAAS entry in line ${previous.line}, and is not joined to it`, remedy);
    }
    return given;
  });
}

/**
 * Parses the KEY=VALUE arguments of a command-line option, which is "--override" or "--command-property". Throws a Trouble with the code
 * `code` if one is malformed.
 */
export function readArgumentSettings(option: string, texts: readonly string[], code: string): readonly GivenValue[] {
  return texts.map((text, index) => {
    const place = `${option} number ${index + 1}`;
    const equals = text.indexOf("=");
    if (equals <= 0) {
      const remedy = `write ${option} KEY=VALUE, in quotes if the value has spaces`;
      throw mistake(code, `${place} is not KEY=VALUE`, remedy);
    }
    const [key, value] = [text.slice(0, equals).trim(), text.slice(equals + 1)];
    return { key, value, source: option, shownKey: isName(key, value) ? key : place };
  });
}

const GUARD_LINE = /^\s*(authorizer\.class\.name|ssl\.client\.auth|listener\.name\.[\w.-]+|listener\.security\.protocol\.map)\s*=/;

/**
 * A backslash at the end of a line continues the value on the next line. This checks whether the value that begins on line `first` swallows
 * a security setting in that way. Returns the line number of that setting, or undefined.
 */
function findSwallowedLine(lines: readonly string[], first: number): number | undefined {
  for (let line = first; /(?<!\\)(\\\\)*\\$/.test(lines[line - 1] ?? ""); line++) {
    if (GUARD_LINE.test(lines[line] ?? "")) return line + 1;
  }
  return undefined;
}

/**
 * Returns whether a key looks like a setting's name, so that messages may show it. A single word with an empty value does not, because the
 * last line of a base64 secret can look like that.
 */
function isName(key: string, value: string): boolean {
  return DOTTED_NAME.test(key) || (/^[a-z]+$/.test(key) && !/^=*$/.test(value));
}

function brokenPem(key: string | undefined, source: string): Trouble {
  return badSyntax(
    `the PEM block ${key === undefined ? `at ${source}` : `of ${key} (${source})`} is cut off, because a value ends with its line`,
    "end every line of the block but the last with a space and a backslash, or keep the block in a file and set ssl.keystore.location or " +
      "ssl.truststore.location",
  );
}

function badSyntax(message: string, remedy: string): Trouble {
  return mistake("config-bad-syntax", message, remedy);
}
